"""How a provider's real driver reads parameters, as written in a provider file."""

from __future__ import annotations

from typing import Literal

from pydantic import Field

from mockdriver.validation.field_types import StatusCode
from mockdriver.validation.models import Model

ValueKind = Literal["string", "integer", "quantity", "boolean", "tag", "disk_type"]


class ValueFormat(Model):
    """The values that match a regular expression."""

    pattern: str
    expected: str
    """A description of the values, for error messages."""


ValueRule = ValueKind | tuple[str, ...] | ValueFormat
"""A kind of value, a list of the allowed values, or a format."""


class Rejection(Model):
    """A kind of request that the real driver rejects.

    `when` and `unless` map keys to case-insensitive regular expressions. A key is a parameter, or
    in CreateVolume one of the following. The value of a missing key is the empty string.

    * `$access_mode`, `$fs_type` and `$format` (`block` or the `fs_type`), for each capability.
    * `$disk_type`, and `$replicas`, the number of zones that the disk spans.
    * `$source` (`snapshot` or `volume`). For a clone, also `$source_replicas`, and `$changes_type`,
      which is `true` if the source has another disk type.
    * `$requested_zones`, the number of zones that the requested topologies name, and `$lacks_zone`,
      which is `true` if one of those topologies has no zone key of the driver.
    """

    when: dict[str, str]
    """The request is rejected if all of these match."""
    unless: dict[str, str] = Field(default_factory=dict)
    """The request is accepted if any of these matches."""
    reason: str
    field: str | None = None
    """The request field that the error names. Default: `parameters` or `volume_capabilities`."""
    code: StatusCode | None = None
    """The real driver's code, for `driver.error_mapping`, if it is not INVALID_ARGUMENT."""


# Some values of the disk type parameter do not name one type. They make the driver choose among
# candidate types, each of which is given by another StorageClass parameter.
class TypeChoice(Model):
    """A disk type name that stands for several types, which other parameters name."""

    defaults: dict[str, str]
    """The default of each of those parameters, in order of preference."""
    preference: str
    """The parameter whose value is the parameter to try first."""


class KeyRules(Model):
    """The parameters that `driver.reject_unknown_parameters` accepts. `*` is a wildcard in keys."""

    known: tuple[str, ...] = ()
    """The keys that the real driver accepts in any letter case."""
    exact_keys: tuple[str, ...] = ()
    """The keys that it reads only as they are spelled here. Another spelling is an unknown key."""
    values: dict[str, ValueRule] = Field(default_factory=dict)
    """The accepted values, by lowercase key. They apply to mutable parameters too."""
    rejected_combinations: tuple[Rejection, ...] = ()
    """The other requests that `driver.reject_unknown_parameters` rejects."""
    unknown_key_code: StatusCode | None = None
    """The real driver's code, for `driver.error_mapping`, if it is not INVALID_ARGUMENT."""


# The `parameters` section of a provider file. "Key" means the name of a StorageClass parameter or,
# in the `mutable` fields, of a VolumeAttributesClass parameter.
class ParameterRules(KeyRules):
    """Keys are lowercase, except for mutable ones. In a list or map of keys, `*` is a wildcard."""

    rejected_access: tuple[Rejection, ...] = ()
    """The requests that `driver.reject_multi_node_file_systems` rejects besides file systems."""
    type_aliases: tuple[str, ...] = ()
    """Other keys that select the disk type."""
    lowercase_values: bool = False
    """Whether the disk type and `regional_parameters` are case-insensitive."""
    type_lists: dict[str, tuple[str, ...]] | None = None
    """If set, the disk type is a comma-separated fallback list, or the name of one of these lists.
    The list named "" is the default."""
    type_choices: dict[str, TypeChoice] = Field(default_factory=dict)
    zones: str | None = None
    """The key of a comma-separated list of zones."""
    max_attachments: str | None = None
    """The key for the number of nodes that a disk can be attached to."""
    multi_attach: str | None = None
    """The key that lets a disk be attached to several nodes."""
    mutable: dict[str, ValueRule] = Field(default_factory=dict)
    """The keys of `mutable_parameters` and their values."""
    modify_only: tuple[str, ...] = ()
    """The mutable keys that `driver.reject_unknown_parameters` rejects in CreateVolume."""
    mutable_ignores_case: bool = False
    mutable_disk_types: dict[str, tuple[str, ...]] = Field(default_factory=dict)
    """The disk types that a mutable key applies to, for `driver.reject_unknown_parameters`."""
