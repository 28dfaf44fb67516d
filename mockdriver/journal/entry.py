"""One call in the journal."""

from __future__ import annotations

from dataclasses import dataclass, field
from functools import cached_property
from typing import Any, NamedTuple

from google.protobuf.message import DecodeError, Message

from mockdriver.descriptors import is_map, is_repeated
from mockdriver.faults import field_paths
from mockdriver.faults.fault_model import FaultModel
from mockdriver.journal.deadline import Deadline
from mockdriver.journal.redaction import to_redacted_dict
from mockdriver.journal.violations import Finding

RUNNING = "RUNNING"
"""The `code` of a call that is still in flight."""

TIMED_OUT = "DEADLINE_EXCEEDED"

MAX_REQUEST_BYTES = 64 * 1024
"""Larger requests are truncated. A request within the CSI size limits is smaller than this."""

_MAX_CHARACTERS = 500
_MAX_ITEMS = 20


class CloudCall(NamedTuple):
    """A cloud API call. `error` is the name of its error, or empty on success."""

    api: str
    ids: tuple[str, ...]
    duration_seconds: float
    error: str
    sent_by: int = 0
    """The sequence number of the other RPC that sent this cloud call as a shared batch, or 0."""


@dataclass(eq=False)
class Entry:
    """A journal entry, created when a call arrives and completed when it ends.

    The request and response are stored serialized, and are decoded and redacted on read.
    `started_seconds` and `duration_seconds` use the runtime's clock.
    """

    service: str
    rpc: str
    request_type: type[Message]
    response_type: type[Message]
    request_bytes: bytes
    node_id: str | None
    started_seconds: float
    peer: str = field(default="unix:", init=False)
    """The address of the agent that relayed the call from another machine, or else "unix:"."""
    # With init=False, defaults are class attributes, so they cost nothing until they are set.
    sequence: int = field(default=0, init=False)
    calls_in_flight: int = field(default=0, init=False)
    """The number of other calls in flight when this one arrived."""
    omitted_bytes: int = field(default=0, init=False)
    """The original size of a truncated request, or 0 if it was not truncated."""
    response_bytes: bytes = field(default=b"", init=False)
    code: str = field(default=RUNNING, init=False)
    """The name of the gRPC status code."""
    code_number: int = field(default=-1, init=False)
    deadline: Deadline | None = field(default=None, init=False)
    """The client's deadline, while the call is in flight."""
    timeout_seconds: float | None = field(default=None, init=False)
    """The time that `deadline` allowed. It is set when the call ends."""
    timed_out: bool = field(default=False, init=False)
    """Whether the client's deadline passed, so that it saw DEADLINE_EXCEEDED instead of `code`."""
    message: str = field(default="", init=False)
    duration_seconds: float = field(default=0.0, init=False)
    faults: tuple[str, ...] = field(default=(), init=False)
    """The names of the faults that triggered on this call."""
    applied_faults: tuple[FaultModel, ...] = field(default=(), init=False)
    """Those faults, as they were at the time."""
    notes: tuple[str, ...] = field(default=(), init=False)
    """Spec violations by the CO, each written as `rule: description`."""
    warnings: tuple[str, ...] = field(default=(), init=False)
    """Warnings about the call, which are not spec violations.

    A warning about dangerous CO behavior (see `violations.Hazard`) has the form `name:
    description`.
    """
    findings: tuple[Finding, ...] = field(default=(), init=False)
    """The records behind `notes` and `warnings`, which show whether a preset tolerates them."""
    former_notes: tuple[str, ...] = field(default=(), init=False)
    """Each warning that used to be a violation, written as `former rule: description`.

    Only a filter's `note` reads these, so that a test that names the former rule still matches.
    """
    cloud_calls: list[CloudCall] = field(default_factory=list, init=False)
    """The cloud API calls made so far, in order of completion."""

    def truncate_request(self) -> None:
        """Truncate the strings, lists and maps of an oversized request."""
        self.omitted_bytes = len(self.request_bytes)
        message = parse_message(self.request_type, self.request_bytes)
        if message is not None:
            _truncate(message)
        truncated = b"" if message is None else message.SerializeToString()
        self.request_bytes = truncated if len(truncated) <= MAX_REQUEST_BYTES else b""

    def request(self) -> dict[str, Any]:
        """Return the redacted request as a dict. A malformed request has no fields."""
        message = parse_message(self.request_type, self.request_bytes)
        data = {} if message is None else to_redacted_dict(message)
        return {**data, "omitted_bytes": self.omitted_bytes} if self.omitted_bytes else data

    def response(self) -> dict[str, Any]:
        """Return the redacted response as a dict, which is empty unless the call succeeded."""
        message = parse_message(self.response_type, self.response_bytes)
        return {} if message is None else to_redacted_dict(message)

    def fields(self, side: str) -> dict[str, Any] | None:
        """Return the unredacted `request` or `response` for matching, or None if it is missing."""
        if side == "request":
            return self._request_fields
        return self._response_fields if self.code == "OK" else None

    @cached_property
    def _request_fields(self) -> dict[str, Any] | None:
        return _to_fields(self.request_type, self.request_bytes)

    @cached_property
    def _response_fields(self) -> dict[str, Any] | None:
        return _to_fields(self.response_type, self.response_bytes)

    @property
    def ended(self) -> bool:
        """Whether the call has ended. All other fields are set before this becomes true."""
        return self.code is not RUNNING

    @property
    def size_bytes(self) -> int:
        """The size of the request, and of the response once the call has ended."""
        return len(self.request_bytes) + (len(self.response_bytes) if self.ended else 0)

    @property
    def codes(self) -> tuple[str, ...]:
        """The status codes by which a filter finds the call: the driver's and the client's.

        An OK that the client never received does not count.
        """
        if not self.timed_out:
            return (self.code,)
        return (TIMED_OUT,) if self.code == "OK" else (self.code, TIMED_OUT)

    def is_abandoned(self) -> bool:
        return self.deadline is not None and self.deadline.is_abandoned()

    def snapshot(self, *, ended: bool) -> Entry:
        """Return a copy that later updates do not affect.

        Unless `ended` is true, the copy omits the outcome, which may be only partly written.
        """
        snapshot = object.__new__(Entry)
        vars(snapshot).update(vars(self))  # Several times faster than copy.copy.
        snapshot.cloud_calls = list(self.cloud_calls)
        if deadline := snapshot.deadline:
            snapshot.timed_out = deadline.has_passed()
            snapshot.timeout_seconds, snapshot.deadline = deadline.timeout_seconds, None
        if not ended:
            snapshot.code, snapshot.code_number, snapshot.message = RUNNING, -1, ""
            snapshot.duration_seconds, snapshot.response_bytes = 0.0, b""
        return snapshot


def parse_message(type_: type[Message], body: bytes) -> Message | None:
    """Parse a message, or return None if `body` is malformed."""
    message = type_()
    try:
        message.ParseFromString(body)
    except DecodeError:
        return None
    return message


def _to_fields(type_: type[Message], body: bytes) -> dict[str, Any] | None:
    message = parse_message(type_, body)
    return None if message is None else field_paths.to_json_dict(message)


def _truncate(message: Any) -> None:
    for descriptor, value in message.ListFields():
        if isinstance(value, str):
            setattr(message, descriptor.name, value[:_MAX_CHARACTERS])
        elif is_map(descriptor):
            entries = {key[:_MAX_CHARACTERS]: value[key][:_MAX_CHARACTERS] for key in sorted(value)}
            value.clear()
            value.update(list(entries.items())[:_MAX_ITEMS])
        elif is_repeated(descriptor):
            del value[_MAX_ITEMS:]
            for index, item in enumerate(value):
                if isinstance(item, str):
                    value[index] = item[:_MAX_CHARACTERS]
                else:
                    _truncate(item)
        elif descriptor.message_type is not None:
            _truncate(value)
