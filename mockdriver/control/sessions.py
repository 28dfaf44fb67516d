"""Lets several tests share one server. The RPCs are documented in state.proto.

A request belongs to a session if its metadata has the session's token. The token holds the whole
`Session`, so it stays valid when the server restarts.
"""

from __future__ import annotations

import re
from collections import defaultdict
from collections.abc import Callable
from contextlib import suppress
from itertools import count
from typing import Any, NamedTuple

from mockdriver.cloud import Attachment, CallContext, Disk
from mockdriver.cloud.sessions import SessionOperator, undo
from mockdriver.control.cloud_service import CloudService
from mockdriver.control.errors import SharedState
from mockdriver.control.v1 import faults_pb2
from mockdriver.control.v1 import state_pb2 as pb
from mockdriver.driver.access import is_declared, is_out_of_band
from mockdriver.faults.errors import FaultNotFound
from mockdriver.faults.targets import rpcs
from mockdriver.journal.journal import BEFORE_FIRST_CALL, RESTART_STRIDE
from mockdriver.journal.summary import SummaryRecord
from mockdriver.message_text import quoted
from mockdriver.state.server_state import ServerState
from mockdriver.validation.errors import InvalidInput, not_allowed

_PREFIX = "mockdriver-test"
_TOKEN = re.compile(rf"({_PREFIX}-(\w*)-\d+):(-1|\d{{1,18}})")

_OWNED_RPCS = (
    "AddDisk",
    "Attach",
    "Detach",
    "FillInstance",
    "AddNetworkInterface",
    "RemoveNetworkInterface",
)
"""The Cloud RPCs whose changes are recorded for CloseSession."""


class Session(NamedTuple):
    """`run_id` identifies the process that opened the session, and `mark` its newest call then."""

    name: str
    run_id: str
    mark: int

    @classmethod
    def parse(cls, token: str) -> Session:
        if not (match := _TOKEN.fullmatch(token)):
            raise InvalidInput(("token",), not_allowed(token, "a token from OpenSession"))
        return cls(match[1], match[2], int(match[3]))


class _SessionCloud(CloudService):
    def __init__(self, state: ServerState, session: Session) -> None:
        super().__init__(state)
        self._operator = SessionOperator(state.cloud.core, session.name)


class Sessions:
    """The session RPCs of the State service, and the rules for a session's other requests."""

    def __init__(self, state: ServerState) -> None:
        self._state = state
        self._numbers = count(1)
        self._fault_owners: dict[int, str] = {}
        """The session of each fault that a test has named itself, by the fault's number."""
        self._name_warnings = defaultdict[str, set[str]](set)
        """Each session's warnings about unknown names. CheckFaults reports some of them."""

    def OpenSession(self, request: pb.OpenSessionRequest, caller: CallContext) -> pb.Session:
        name, mark = self._new_name(_PREFIX), self._state.journal.sequence or BEFORE_FIRST_CALL
        return pb.Session(name=name, mark=mark, token=f"{name}:{mark}")

    def CloseSession(self, request: pb.CloseSessionRequest, caller: CallContext) -> pb.Cleanup:
        return self._clean_up(Session.parse(request.token).name)

    def RemoveLeftovers(
        self, request: pb.RemoveLeftoversRequest, caller: CallContext
    ) -> pb.Cleanup:
        return self._clean_up(None)

    def _new_name(self, prefix: str) -> str:
        return f"{prefix}-{self._state.runtime.id}-{next(self._numbers)}"

    # ------------------------------------------------------------------------- a session's requests

    def invoke(
        self,
        session: Session,
        rpc: str,
        method: Callable[[Any, CallContext], Any],
        request: Any,
        caller: CallContext,
    ) -> Any:
        """Call an RPC's method for a session. This changes `request`. Raises SharedState."""
        if effect := _shared_effect(rpc, request):
            raise SharedState(
                f"{rpc} would {effect}, so a connected test cannot use it. Its teardown removes "
                "what it added. If no other test is running, use `mockdriver ctl`"
            )
        scope = getattr(request, "filter", request)
        if getattr(scope, "after", None) == 0 and self._needs_mark(session, rpc):
            scope.after = session.mark
        if rpc in _OWNED_RPCS:
            method = getattr(_SessionCloud(self._state, session), rpc)
        if rpc == "CreateFault" and not request.fault.name:
            request.fault.name = self._new_name(session.name)
            return method(request, caller)
        owns_fault = rpc == "CreateFault" or (
            rpc == "UpdateFault" and request.fault.name in self._faults_of(session.name)
        )
        response = method(request, caller)
        if owns_fault:
            with suppress(FaultNotFound):  # Its lifetime may have ended.
                number = self._state.faults.get(response.name).usage.number
                self._fault_owners[number] = session.name
        return response

    def _needs_mark(self, session: Session, rpc: str) -> bool:
        """Return whether a verdict would otherwise cover calls from before the session."""
        if session.run_id == self._state.runtime.id:
            return True
        # After a restart, the journal has only later calls, but a state file keeps the earlier
        # violations and resources.
        journal = self._state.journal
        has_resumed = journal.cleared_through <= max(session.mark, 0) < journal.window_start
        return has_resumed and rpc in ("VerifyRules", "ExpectNoLeaks")

    def lost_calls(self, session: Session | None) -> SummaryRecord:
        """Return what earlier processes served. A session can reveal that there were some."""
        journal = self._state.journal
        has_restarted = session is not None and session.run_id != self._state.runtime.id
        if has_restarted and journal.window_start < RESTART_STRIDE:
            unknown = frozenset(rpcs())
            return SummaryRecord(unknown, lost_findings=unknown, lost_origins=unknown)
        return journal.earlier

    def limit_warnings(self, session: Session, response: Any) -> None:
        """Remove other tests' faults and nodes from a response of CheckFaults."""
        for unknown in getattr(response, "unknown_names", ()):
            self._name_warnings[session.name].add(unknown.warning)
        if not isinstance(response, faults_pb2.CheckFaultsResponse):
            return
        for index in reversed(range(len(response.warnings))):
            if index < len(response.unfired):
                fault = response.unfired[index]
                if not self._owns(session.name, fault.name, fault.number):
                    del response.unfired[index], response.warnings[index]
            elif response.warnings[index] not in self._name_warnings.get(session.name, ()):
                del response.warnings[index]

    # ------------------------------------------------------- cleanup; None stands for every session

    def _owns(self, session: str | None, fault: str, number: int) -> bool:
        if owner := self._fault_owners.get(number):
            return session in (None, owner)
        return fault.startswith(f"{session or _PREFIX}-")

    def _faults_of(self, session: str | None) -> list[str]:
        faults = self._state.faults.snapshot().faults
        return [item.name for item in faults if self._owns(session, item.name, item.usage.number)]

    def _clean_up(self, session: str | None) -> pb.Cleanup:
        state = self._state
        # Removing a barrier releases its calls, whose volumes must not vanish while they run.
        running = (entry.fields("request") for entry in state.journal.entries() if not entry.ended)
        requested = {request.get("volume_id") for request in running if request}
        faults = self._faults_of(session)
        for name in faults:
            with suppress(FaultNotFound):
                state.faults.delete(name)
        for number, owner in self._fault_owners.copy().items():
            if session in (None, owner):
                self._fault_owners.pop(number, None)
        self._name_warnings.pop(session or "", None)
        mounts = {(record.volume_id, record.node_id) for record in state.mounts.records()}

        def is_in_use(item: Disk | Attachment) -> bool:
            if isinstance(item, Disk):
                return item.id in requested or any(volume == item.id for volume, _ in mounts)
            is_published = not (is_out_of_band(item.tags) or is_declared(item.tags))
            return is_published or (item.disk, item.instance) in mounts

        state.checks.rules.store()  # The cloud will no longer show what the CO was told.
        undone = undo(state.cloud.core, session, is_in_use)
        for id in undone.removed_disks:
            state.driver.contents.remove(id)
        return pb.Cleanup(
            notices=[
                f"disk {quoted(id)} is still in use, so it was not removed"
                for id in undone.kept_disks
            ],
            undone=undone.count + len(faults),
        )


def _shared_effect(rpc: str, request: Any) -> str:
    """Return what a request would do to the other tests, or "" if it is allowed."""
    effects = {
        **dict.fromkeys(
            ("Reset", "LoadScenario", "RestoreSnapshot"),
            "replace state that other tests and the cluster share",
        ),
        "ClearFaults": "remove the faults of other tests",
        "ClearCalls": "remove the calls of other tests",
    }
    if rpc == "CheckFaults" and request.forget:
        return "forget which faults of other tests have fired"
    if rpc == "ReleaseBarrier" and not request.barrier:
        return "release the barriers of other tests"
    if rpc == "ClearMounts" and not (request.node_id or request.volume_id):
        return "remove the mount records of other tests"
    return effects.get(rpc, "")
