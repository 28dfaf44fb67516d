"""What belongs to one test on a shared server: its faults, its calls and its resources."""

from __future__ import annotations

import re
from collections import deque
from collections.abc import Iterator
from contextlib import suppress
from typing import Any

from mockdriver.control.messages import selectors, to_dict
from mockdriver.faults.targets import rpcs
from mockdriver.journal.filters import CallFilter
from mockdriver.journal.journal import RESTART_STRIDE
from mockdriver.journal.summary import SummaryRecord
from mockdriver.state.server_state import ServerState
from mockdriver.validation.errors import InvalidInput, not_allowed
from mockdriver.validation.id_fields import NODE, VOLUME, kind_of

PREFIX = "mockdriver-test"
_NAME = re.compile(rf"{PREFIX}-(\w*)-\d+")
_TOKEN = re.compile(rf"({_NAME.pattern}):(-1|\d{{1,18}})")

_MAX_REMEMBERED = 100


class Session:
    """One test's use of the server. A restart keeps only the three attributes in its token."""

    def __init__(self, token: str) -> None:
        if not (match := _TOKEN.fullmatch(token)):
            raise InvalidInput(("token",), not_allowed(token, "a token from OpenSession"))
        self.name = match[1]
        self.run_id = match[2]
        """Identifies the process that opened the session."""
        self.mark = int(match[3])
        """The newest call when the session opened."""
        self.is_closed = False
        self.notices: dict[str, None] = {}
        """What CloseSession reports about the session's requests."""
        self.name_warnings: set[str] = set()
        """The warnings about unknown names. CheckFaults reports some of them."""
        self.fault_names: set[str] = set()
        self.ids = deque[tuple[str, str]](maxlen=_MAX_REMEMBERED)
        """The kind and the ID of each resource that a request has named."""
        self._conditions = deque[dict[str, Any]](maxlen=_MAX_REMEMBERED)

    def remember(self, rpc: str, request: Any) -> None:
        """Note the resources and the calls that a request is about, for a failure report."""
        fields = to_dict(request)
        ids = list(ids_in(fields))
        if "id" in fields and rpc.endswith(("Disk", "Instance")):
            ids.append((VOLUME if rpc.endswith("Disk") else NODE, fields["id"]))
        self.ids.extend(item for item in ids if item not in self.ids.copy())
        for _, selector in selectors(request):
            # The outcome is left out, because a test often fails when a call ends differently.
            conditions = {
                name: value
                for name, value in to_dict(selector).items()
                if name in ("rpc", "node_id", "request") and value != "*"
            }
            if conditions and conditions not in self._conditions.copy():
                self._conditions.append(conditions)

    def filters(self) -> Iterator[CallFilter]:
        """Yield a filter for the calls of each fault and query."""
        for conditions in self._conditions.copy():
            with suppress(InvalidInput):  # A fault on a cloud API has other fields.
                yield CallFilter(**conditions)


def ids_in(value: Any, path: str = "") -> Iterator[tuple[str, str]]:
    """Yield the kind and the ID of each resource that the fields of a request name."""
    if isinstance(value, dict):
        for key, item in value.items():
            yield from ids_in(item, f"{path}.{key}")
    elif isinstance(value, list):
        for item in value:
            yield from ids_in(item, path)
    elif value and isinstance(value, str) and (kind := kind_of(path)):
        yield kind, value


def fault_owner(name: str, recorded_owner: str) -> str:
    """Return the session of a fault, or "". In a state file of 0.6.0, only its name shows that."""
    match = _NAME.match(name)
    return recorded_owner or (match[0] if match else "")


def lost_calls(state: ServerState, session: Session | None) -> SummaryRecord:
    """Return what earlier processes served, and for a session only what came after its start."""
    if session is None:
        return state.journal.earlier
    if session.run_id == state.runtime.id:
        return SummaryRecord()
    if state.journal.window_start < RESTART_STRIDE:
        # Only the token reveals that there was an earlier process.
        unknown = frozenset(rpcs())
        return SummaryRecord(unknown, lost_findings=unknown, lost_origins=unknown)
    return state.journal.earlier.since(session.mark)
