"""Lets several tests share one server. The RPCs are documented in state.proto.

A request belongs to a session if its metadata has the session's token. `effects.py` says what each
RPC does in a session.
"""

from __future__ import annotations

from collections.abc import Callable, Iterator
from contextlib import suppress
from functools import partial
from itertools import count
from typing import Any

from mockdriver.cloud import Attachment, CallContext, Disk
from mockdriver.cloud.sessions import SessionOperator, owners_on, undo
from mockdriver.control.cloud_service import CloudService
from mockdriver.control.diagnostics.changes import ChangeLog, names_fault
from mockdriver.control.effects import EFFECTS, Kind, Target
from mockdriver.control.errors import SharedState
from mockdriver.control.messages import to_dict
from mockdriver.control.session_scope import PREFIX, Session, fault_owner, ids_in
from mockdriver.control.v1 import cloud_pb2, faults_pb2
from mockdriver.control.v1 import state_pb2 as pb
from mockdriver.driver.access import is_declared, is_out_of_band
from mockdriver.faults.errors import FaultNotFound
from mockdriver.journal.journal import BEFORE_FIRST_CALL
from mockdriver.message_text import quoted
from mockdriver.scenario.cloud_model import TransitionsModel
from mockdriver.state.evidence import store_rule_history
from mockdriver.state.server_state import ServerState
from mockdriver.validation.id_fields import NODE, VOLUME
from mockdriver.validation.models import validate

_MAX_SESSIONS = 1_000
"""How many sessions stay in memory. A closed one is still needed for its test's report."""

_REPEATABLE = [rpc for rpc, effect in EFFECTS.items() if effect.is_repeatable]


class SessionCloud(CloudService):
    """The Cloud service of a session, or of the requests that have none."""

    def __init__(self, state: ServerState, session: Session | None) -> None:
        super().__init__(state)
        self._session = session.name if session else ""
        self._operator = SessionOperator(state.cloud.core, self._session)

    def FillInstance(self, request: cloud_pb2.FillInstanceRequest, caller: CallContext) -> Any:
        response = super().FillInstance(request, caller)
        if self._state.cloud.inspect(lambda store: owners_on(store, request.id)) - {self._session}:
            response.notices.append(
                f"node {quoted(request.id)} has disks or network interfaces of another connected "
                "test; if that test was killed, remove its leftovers with RemoveLeftovers"
            )
        return response


class Sessions:
    """The session RPCs of the State service, and the rules for a session's other requests."""

    def __init__(self, state: ServerState, changes: ChangeLog) -> None:
        self._state = state
        self._changes = changes
        self._numbers = count(1)
        self._lock = state.runtime.lock()
        self._by_token: dict[str, Session] = {}
        """The least recently used comes first."""

    def get(self, token: str) -> Session:
        """Return the session that has this token. Raises InvalidInput."""
        with self._lock:
            session = self._by_token.pop(token) if token in self._by_token else Session(token)
            self._by_token[token] = session
            if len(self._by_token) > _MAX_SESSIONS:
                del self._by_token[next(iter(self._by_token))]
            return session

    def OpenSession(self, request: pb.OpenSessionRequest, caller: CallContext) -> pb.Session:
        name, mark = self._new_name(PREFIX), self._state.journal.set_mark() or BEFORE_FIRST_CALL
        SessionOperator(self._state.cloud.core, name).open()
        return pb.Session(name=name, mark=mark, token=f"{name}:{mark}", repeatable=_REPEATABLE)

    def OverrideTransitions(
        self,
        request: cloud_pb2.SetTransitionsRequest,
        caller: CallContext,
        session: Session | None = None,
    ) -> cloud_pb2.Transitions:
        cloud = SessionCloud(self._state, session)
        if session is None:
            return cloud.SetTransitions(request, caller)
        fields = to_dict(request)
        model = validate(TransitionsModel, fields)
        operator = SessionOperator(self._state.cloud.core, session.name)
        operator.override_transitions(**{name: getattr(model, name) for name in fields})
        return cloud.GetTransitions(cloud_pb2.GetTransitionsRequest(), caller)

    def CloseSession(self, request: pb.CloseSessionRequest, caller: CallContext) -> pb.Cleanup:
        session = self.get(request.token)
        session.is_closed = True
        cleanup = self._clean_up(session.name)
        cleanup.notices.extend(session.notices.copy())
        return cleanup

    def RemoveLeftovers(
        self,
        request: pb.RemoveLeftoversRequest,
        caller: CallContext,
        session: Session | None = None,
    ) -> pb.Cleanup:
        cleanup = self._clean_up(None)
        if session is not None:
            SessionOperator(self._state.cloud.core, session.name).open()
        return cleanup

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
        effect = EFFECTS[rpc]
        if effect.is_refused(request):
            raise SharedState(
                f"{rpc} would {effect.harm}, so a connected test cannot use it. Its teardown "
                "removes what it added. If no other test is running, use `mockdriver ctl`"
            )
        if session.is_closed and effect.kind is not Kind.READS and rpc != "CloseSession":
            raise SharedState(f"{rpc} is refused, because the test that connected has ended")
        session.remember(rpc, request)
        scope = getattr(request, "filter", request)
        if getattr(scope, "after", None) == 0 and self._needs_mark(session, rpc):
            scope.after = session.mark
        if rpc == "CreateFault":
            request.fault.name = request.fault.name or self._new_name(session.name)
            session.fault_names.add(request.fault.name)
        harm = self._harm(session, rpc, request)
        response = method(request, caller)
        if harm:
            session.notices[f"this test called {rpc}, which can {harm}"] = None
        if session.is_closed and effect.kind is Kind.UNDONE:  # The teardown overtook this request.
            self._clean_up(session.name)
        return response

    def _harm(self, session: Session, rpc: str, request: Any) -> str:
        """Return what a request can do to other tests, or ""."""
        effect = EFFECTS[rpc]
        if effect.target is Target.FAULTS:
            for item in self._state.faults.snapshot().faults:
                is_own = fault_owner(item.name, item.usage.owner) == session.name
                if not is_own and names_fault(request, item.fault):
                    return "change a fault or a barrier that it did not add"
        return "" if effect.is_harmless(request) else effect.harm

    def _needs_mark(self, session: Session, rpc: str) -> bool:
        """Return whether a verdict would otherwise cover calls from before the session."""
        if session.run_id == self._state.runtime.id:
            return True
        # After a restart, the journal has only later calls, but a state file keeps the earlier
        # violations and resources.
        journal = self._state.journal
        has_resumed = journal.cleared_through <= max(session.mark, 0) < journal.window_start
        return has_resumed and rpc in ("VerifyRules", "ExpectNoLeaks")

    # ------------------------------------------------------- cleanup; None stands for every session

    def _clean_up(self, session: str | None) -> pb.Cleanup:
        state = self._state
        # Removing a barrier releases its calls, so find out first what they need.
        uses = list(self._uses())
        faults = self._remove_faults(session)
        uses += self._uses()

        def is_in_use(item: Disk | Attachment) -> bool:
            if isinstance(item, Disk):
                return any((VOLUME, item.id) in ids for ids in uses)
            both = {(VOLUME, item.disk), (NODE, item.instance)}
            return _is_published(item) or any(both <= ids for ids in uses)

        store_rule_history(state)
        undone = undo(state.cloud.core, session, is_in_use)
        for item in undone.resources:
            if isinstance(item, Disk):
                state.driver.contents.remove(item.id)
        self._changes.record_cleanup("CloseSession" if session else "RemoveLeftovers", undone)
        return pb.Cleanup(notices=_kept_notices(undone.kept), undone=undone.count + faults)

    def _uses(self) -> Iterator[set[tuple[str, str]]]:
        """Yield the resources that each running call and each mount names."""
        for entry in self._state.journal.running():
            yield {*ids_in(entry.fields("request")), (NODE, entry.node_id or "")}
        for mount in self._state.mounts.records():
            yield {(VOLUME, mount.volume_id), (NODE, mount.node_id)}

    def _remove_faults(self, session: str | None) -> int:
        def is_own(name: str, recorded_owner: str) -> bool:
            owner = fault_owner(name, recorded_owner)
            return bool(owner) and session in (None, owner)

        faults = self._state.faults
        own = [
            item.name for item in faults.snapshot().faults if is_own(item.name, item.usage.owner)
        ]
        for name in own:
            with suppress(FaultNotFound):
                request = faults_pb2.DeleteFaultRequest(name=name)
                self._changes.record("DeleteFault", request, partial(faults.delete, name))
        faults.forget_removed(lambda fault: is_own(fault.name, fault.owner))
        return len(own)


def _is_published(attachment: Attachment) -> bool:
    return not (is_out_of_band(attachment.tags) or is_declared(attachment.tags))


def _kept_notices(kept: list[Disk | Attachment]) -> Iterator[str]:
    for item in kept:
        if isinstance(item, Disk):
            yield f"disk {quoted(item.id)} is still in use, so it was not removed"
        elif not _is_published(item):  # The CO detaches what it has published.
            disk, node = quoted(item.disk), quoted(item.instance)
            yield f"disk {disk} is still in use on node {node}, so it was not detached"
