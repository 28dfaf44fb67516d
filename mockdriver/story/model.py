"""The `story` section of a scenario file: the arguments of CO steps, and expectations.

A CO step makes CSI calls as a container orchestrator would. All other steps call the control API,
and are defined in `control_verbs`.
"""

from __future__ import annotations

import operator
import re
from collections.abc import Callable, Mapping
from dataclasses import dataclass
from typing import Annotated, Any, Self

from pydantic import (
    AfterValidator,
    ConfigDict,
    Field,
    NonNegativeInt,
    PlainSerializer,
    PlainValidator,
    ValidationInfo,
    field_validator,
    model_validator,
)

from csi_spec import csi_pb2
from mockdriver.cloud import API_NAMES
from mockdriver.cloud.api import MAX_DISK_GIB
from mockdriver.cloud.errors import CloudError
from mockdriver.faults.fault_model import FaultModel
from mockdriver.faults.targets import rpcs, short_rpc_name
from mockdriver.scenario.cloud_model import ApiName
from mockdriver.story.control_verbs import Request
from mockdriver.story.shorthands import MAX_COUNT
from mockdriver.validation.errors import not_allowed
from mockdriver.validation.field_types import (
    IN_GIB,
    Bytes,
    Count,
    CountOrList,
    Id,
    Int64,
    Integer,
    OneOf,
    StatusCode,
    keyed_by,
)
from mockdriver.validation.models import Model
from mockdriver.validation.proto_json import fill, message_json
from mockdriver.validation.quantities import parse_integer
from mockdriver.validation.status_codes import STATUS_CODES, spellings

_REASONS = OneOf("reason", csi_pb2.ControllerUnpublishVolumeRequest.Reason.keys())
_CLOUD_ERRORS = sorted(kind.__name__ for kind in CloudError.__subclasses__())


def _reason(value: object) -> str | int:
    """Accept numbers as well as names, because later CSI versions may extend the enum."""
    text = str(value)
    if re.fullmatch("-?[0-9]{1,10}", text) and -(2**31) <= int(text) < 2**31:
        return int(text)
    return _REASONS.validate(text)


AccessMode = Annotated[str, OneOf("access mode", csi_pb2.VolumeCapability.AccessMode.Mode.keys())]
Reason = Annotated[
    str | int, PlainValidator(_reason, json_schema_input_type=Annotated[str, _REASONS] | int)
]
RpcName = Annotated[str, AfterValidator(short_rpc_name), OneOf("RPC", rpcs())]


# ---------------------------------------------------------------------------------------- CO steps


class CoStep(Model):
    """The arguments that all CO steps share."""

    wait: bool = True
    """If false, the step runs in the background until a `collect` step."""
    as_: str | None = Field(default=None, alias="as")
    """The name by which `collect` refers to a background step."""

    @model_validator(mode="after")
    def _only_background_steps_are_named(self) -> Self:
        if self.as_ is not None and self.wait:
            raise ValueError('"as" requires "wait: false"')
        return self


class NodeStep(CoStep):
    """Requests information about a node."""

    node: str
    """The node ID."""


class CreateVolume(CoStep):
    """Calls CreateVolume."""

    name: str | None = None
    """The CSI volume name, which later steps can use in place of the ID. Default: generated."""
    size_gib: Annotated[int, Integer(0, MAX_DISK_GIB * 1024), IN_GIB] | None = None
    """`capacity_range.required_bytes`, in GiB."""
    required_bytes: Bytes | None = None
    """`capacity_range.required_bytes`, as an alternative to `size_gib`."""
    limit_bytes: Bytes | None = None
    """`capacity_range.limit_bytes`."""
    zone: str | None = None
    """The requisite zone. By default, the volume is created in the first instance's zone."""
    access_mode: AccessMode = "SINGLE_NODE_WRITER"
    """The access mode of the volume capability."""
    parameters: dict[str, str] = Field(default_factory=dict)
    """The StorageClass parameters, such as the disk type."""

    @model_validator(mode="after")
    def _one_size(self) -> Self:
        if self.size_gib is not None and self.required_bytes is not None:
            raise ValueError("size_gib and required_bytes are mutually exclusive")
        return self


class DeleteVolume(CoStep):
    """Calls DeleteVolume."""

    volume: str
    """A disk ID, or the name of a volume that the story created."""


class VolumesStep(CoStep):
    """A step that applies to one volume or to several."""

    volume: str | None = None
    """A disk ID, or the name of a volume that the story created."""
    count: Annotated[int, Integer(1, MAX_COUNT)] | None = None
    """The number of volumes, as an alternative to `volume`."""
    concurrent: bool = False
    """Whether to send the calls concurrently, up to 800 at a time."""

    @model_validator(mode="after")
    def _volume_or_count(self) -> Self:
        if (self.volume is None) == (self.count is None):
            raise ValueError("exactly one of volume and count is required")
        return self


class Publish(VolumesStep):
    """Calls ControllerPublishVolume. With `count`, creates the volumes first."""

    node: str
    """The ID of the node to publish to."""
    access_mode: AccessMode = "SINGLE_NODE_WRITER"
    """The access mode of the volume capability."""
    readonly: bool = False
    """Whether to publish the volume read-only."""
    parameters: dict[str, str] = Field(default_factory=dict)
    """The StorageClass parameters of the volumes that `count` creates."""

    @model_validator(mode="after")
    def _parameters_require_count(self) -> Self:
        if self.parameters and self.count is None:
            raise ValueError("parameters requires count")
        return self


class Unpublish(VolumesStep):
    """Calls ControllerUnpublishVolume."""

    node: str | None = None
    """The node ID. Required with `count`. Default: all nodes."""
    reason: Reason | None = None
    """The CSI reason, by name or number. Default: `NODE_CLEANUP_SUCCEEDED` if `node` is set."""

    @model_validator(mode="after")
    def _count_requires_node(self) -> Self:
        if self.count is not None and self.node is None:
            raise ValueError("count requires node")
        return self


class CallRpc(CoStep):
    """Calls any CSI RPC."""

    rpc: RpcName
    """The name of the RPC."""
    node: str | None = None
    """The node to call. Required for the Node service."""
    request: dict[str, Any] = Field(default_factory=dict)
    """The request. Names of resources that the story created are replaced with their IDs."""

    @model_validator(mode="after")
    def _node_service_requires_node(self) -> Self:
        if self.service == "Node" and self.node is None:
            raise ValueError(f"{self.rpc} requires node")
        return self

    @field_validator("request")
    @classmethod
    def _validate_request(cls, request: dict[str, Any], info: ValidationInfo) -> dict[str, Any]:
        if "rpc" not in info.data:
            return request
        message = getattr(csi_pb2, f"{info.data['rpc']}Request")()
        fill(message, request)
        return message_json(message.DESCRIPTOR, request)

    @property
    def service(self) -> str:
        return str(rpcs()[self.rpc].containing_service.name)


class Collect(Model):
    """Waits for a background step. `expect` applies to that step's responses."""

    step: str | None = None
    """The step's `as` name. Default: the oldest background step."""


CO_VERBS: Mapping[str, type[Model]] = {
    "register": NodeStep,
    "refresh": NodeStep,
    "node_info": NodeStep,
    "create_volume": CreateVolume,
    "delete_volume": DeleteVolume,
    "publish": Publish,
    "unpublish": Unpublish,
    "call": CallRpc,
    "collect": Collect,
}


class StoryFault(FaultModel):
    """A fault that a story step adds."""

    before: str | None = None
    """The name of the fault to insert this one before. Default: append."""
    barrier: Id | None = None
    """An alias of `hold`. In a `hold` step, it defaults to the RPC's name."""


# ------------------------------------------------------------------------------------ expectations


@dataclass(frozen=True, slots=True)
class Comparison:
    """A condition on a counter, such as `<= 5`."""

    sign: str
    number: int

    def holds(self, actual: int) -> bool:
        return _SIGNS[self.sign](actual, self.number)

    def __str__(self) -> str:
        return f"{self.sign} {self.number}"


_SIGNS: Mapping[str, Callable[[int, int], bool]] = {
    "==": operator.eq,
    "<=": operator.le,
    ">=": operator.ge,
    "<": operator.lt,
    ">": operator.gt,
}
_COMPARISON = r"^(==|<=|>=|<|>)? *([0-9]{1,18})$"


def _comparison(value: object) -> Comparison:
    match = re.match(_COMPARISON, str(parse_integer(value)).strip())
    if match is None:
        expected = 'a count, or a comparison such as "<= 5" using ==, <, <=, > or >='
        raise ValueError(not_allowed(value, expected))
    return Comparison(match[1] or "==", int(match[2]))


ComparisonRule = Annotated[
    Comparison,
    PlainValidator(
        _comparison,
        json_schema_input_type=NonNegativeInt | Annotated[str, Field(pattern=_COMPARISON)],
    ),
    PlainSerializer(str),
]
CloudCalls = Annotated[dict[ApiName, ComparisonRule], keyed_by(API_NAMES)]


def _list_status_codes(schema: dict[str, Any]) -> None:
    count = schema["additionalProperties"] | {"description": "The number of calls with this code."}
    schema["properties"] |= dict.fromkeys(STATUS_CODES, count)
    schema["additionalProperties"] = False


class Expect(Model):
    """The expected result of a step. By default, every call must return OK.

    A status code used as a key gives the number of calls that must return that code.
    """

    model_config = ConfigDict(extra="allow", json_schema_extra=_list_status_codes)
    __pydantic_extra__: dict[str, Count] = Field(init=False)

    code: StatusCode | None = None
    """The status code of the step's only call."""
    error: Annotated[str, OneOf("cloud error", _CLOUD_ERRORS)] | None = None
    """The cloud error with which an out-of-band step fails."""
    max_volumes_per_node: Int64 | None = None
    """The limit that the driver reports."""
    published_volumes: CountOrList[str] | None = None
    """The reported volume IDs or names in any order, or their count. Alias:
    `published_volume_ids`."""
    effective_limit: Int64 | None = None
    """The limit that the CO computes. `null` asserts that there is no limit."""
    node_id: str | None = None
    """The reported node ID."""
    accessible_topology: dict[str, str] | None = None
    """All segments of the reported topology."""
    volume_id: str | None = None
    """The ID of the created volume, or its name."""
    capacity_bytes: Bytes | None = None
    """The size of the created volume."""
    publish_context: dict[str, str] | None = None
    """The complete `publish_context` of the step's only call."""
    count: ComparisonRule | None = None
    """The number of matching calls or mounts, or a comparison such as `<= 5`."""
    cloud_calls: CloudCalls = Field(default_factory=dict)
    """The number of calls to each cloud API during the step, or a comparison."""

    @classmethod
    def key_spellings(cls) -> dict[str, str]:
        codes = {spelling: code for code in STATUS_CODES for spelling in spellings(code)}
        return {**super().key_spellings(), "published_volume_ids": "published_volumes", **codes}

    @model_validator(mode="after")
    def _code_or_counts(self) -> Self:
        if self.code is not None and self.codes:
            raise ValueError(f"code cannot be combined with counts ({', '.join(self.codes)})")
        return self

    @property
    def codes(self) -> Mapping[str, int]:
        """The expected number of calls, by status code."""
        return self.model_extra or {}

    def data(self) -> dict[str, Any]:
        """Return the keys that the story sets, with their expected values.

        Null values are dropped, except for `effective_limit`, where null asserts "no limit".
        """
        return {
            key: value
            for key, value in self.model_dump(exclude_unset=True).items()
            if value is not None or key == "effective_limit"
        }


@dataclass(frozen=True, slots=True)
class Step:
    """A validated story step and its position in the file.

    `raw_arguments` holds the arguments as written. For a CO step, `arguments` holds them as a
    model. For any other step, `requests` holds the control API requests to send. `background_name`
    links a background step to its `collect` step. If `after` is set, it is the `name` of an earlier
    step, and this step considers only the calls made after that one.
    """

    verb: str
    raw_arguments: Mapping[str, Any]
    expect: Expect
    line: int
    column: int
    arguments: Any = None
    requests: tuple[Request, ...] = ()
    background_name: str = ""
    name: str = ""
    after: str = ""
    path: str = "story"
