"""One call in the journal."""

from __future__ import annotations

from dataclasses import dataclass
from dataclasses import field as later
from typing import Any, NamedTuple

from google.protobuf.message import DecodeError, Message

from mockdriver.descriptors import is_repeated
from mockdriver.faults import field_paths
from mockdriver.journal.redaction import to_redacted_dict

RUNNING = "RUNNING"
"""Stands in the place of the code while a call is in flight."""

MAX_REQUEST_BYTES = 64 * 1024
"""Of a longer request only the beginning is kept. None that follows the size limits of CSI is."""

_KEPT_CHARACTERS = 500
_KEPT_ITEMS = 20


class CloudCall(NamedTuple):
    """A call of the cloud's API; `error` is the name of the error that ended it, or empty."""

    api: str
    ids: tuple[str, ...]
    duration_seconds: float
    error: str
    sent_by: int = 0
    """For a batch that another RPC sent, the sequence number of that RPC."""


@dataclass(eq=False)
class Entry:
    """A call: recorded when it arrives, completed when it ends.

    It keeps the bytes of request and response; they are decoded, without secrets, when somebody
    reads them. `started_seconds` and `duration_seconds` are on the runtime's clock.
    """

    service: str
    rpc: str
    request_type: type[Message]
    response_type: type[Message]
    request_bytes: bytes
    node_id: str | None
    started_seconds: float
    peer: str = later(default="unix:", init=False)
    """The agent's address for a relayed call, and "unix:" for any other call."""
    # What is not known at the beginning costs a call nothing until it is written.
    sequence: int = later(default=0, init=False)
    calls_in_flight: int = later(default=0, init=False)
    """How many others ran when it arrived."""
    omitted_bytes: int = later(default=0, init=False)
    """The size of a request of which only the beginning is kept."""
    response_bytes: bytes = later(default=b"", init=False)
    code: str = later(default=RUNNING, init=False)
    """The name of the gRPC status code."""
    code_number: int = later(default=-1, init=False)
    message: str = later(default="", init=False)
    duration_seconds: float = later(default=0.0, init=False)
    faults: tuple[str, ...] = later(default=(), init=False)
    """The names of the faults that acted on it; whoever applies them sets it."""
    notes: tuple[str, ...] = later(default=(), init=False)
    """Spec violations by the CO, each written as `rule: description`."""
    warnings: tuple[str, ...] = later(default=(), init=False)
    """Problems that are not the CO's fault."""
    cloud_calls: list[CloudCall] = later(default_factory=list, init=False)
    """The calls of the cloud's API that it has made so far, in the order of their ends."""

    def shorten(self) -> None:
        """Keep of a long request the beginnings of its texts, lists and maps."""
        self.omitted_bytes = len(self.request_bytes)
        message = decoded(self.request_type, self.request_bytes)
        if message is not None:
            _shorten(message)
        short = b"" if message is None else message.SerializeToString()
        self.request_bytes = short if len(short) <= MAX_REQUEST_BYTES else b""

    def request(self) -> dict[str, Any]:
        """Return the request as plain data; bytes that are no request at all give nothing."""
        message = decoded(self.request_type, self.request_bytes)
        data = {} if message is None else to_redacted_dict(message)
        return {**data, "omitted_bytes": self.omitted_bytes} if self.omitted_bytes else data

    def response(self) -> dict[str, Any]:
        """Return the response as plain data; nothing unless the call was OK."""
        message = decoded(self.response_type, self.response_bytes)
        return {} if message is None else to_redacted_dict(message)

    def fields(self, side: str) -> dict[str, Any] | None:
        """Return the `request` or the `response` as conditions see it; None if there is none."""
        if side not in (known := self.__dict__.setdefault("_fields", {})):
            if side == "request":
                message = decoded(self.request_type, self.request_bytes)
            else:
                ok = self.code == "OK"
                message = decoded(self.response_type, self.response_bytes) if ok else None
            known[side] = None if message is None else field_paths.to_json_dict(message)
        found: dict[str, Any] | None = known[side]
        return found

    @property
    def ended(self) -> bool:
        """Whether the call has been answered; all else is written before this turns true."""
        return self.code is not RUNNING

    def seen(self, *, ended: bool) -> Entry:
        """Return the call as it is now, for somebody who may read it later.

        Unless it has ended, what it is answered is not in it: that may be half written.
        """
        seen = object.__new__(Entry)
        seen.__dict__.update(self.__dict__, cloud_calls=list(self.cloud_calls))
        if not ended:
            for name in ("code", "code_number", "message", "duration_seconds", "response_bytes"):
                seen.__dict__.pop(name, None)
        return seen


def decoded(type_: type[Message], body: bytes) -> Message | None:
    """Return the message that has these bytes, or None if none has."""
    message = type_()
    try:
        message.ParseFromString(body)
    except DecodeError:
        return None
    return message


def _shorten(message: Any) -> None:
    for field, value in message.ListFields():
        if isinstance(value, str):
            setattr(message, field.name, value[:_KEPT_CHARACTERS])
        elif field.message_type is not None and field.message_type.GetOptions().map_entry:
            kept = {key[:_KEPT_CHARACTERS]: value[key][:_KEPT_CHARACTERS] for key in sorted(value)}
            value.clear()
            value.update(list(kept.items())[:_KEPT_ITEMS])
        elif is_repeated(field):
            del value[_KEPT_ITEMS:]
            for index, item in enumerate(value):
                if isinstance(item, str):
                    value[index] = item[:_KEPT_CHARACTERS]
                else:
                    _shorten(item)
        elif field.message_type is not None:
            _shorten(value)
