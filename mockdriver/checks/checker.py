"""Runs the rule checks before and after each call."""

from __future__ import annotations

from collections.abc import Callable, Mapping

from google.protobuf.message import Message

from csi_spec import csi_pb2
from mockdriver.checks import fields, ordering, references, topologies
from mockdriver.checks.history import History
from mockdriver.checks.optional.checker import OptionalChecker
from mockdriver.checks.optional.concurrency import VOLUME_RPCS
from mockdriver.checks.origins import CREATED_KINDS, Origin, Origins
from mockdriver.checks.retries import Retries
from mockdriver.checks.steps import STEP_RPCS, Call
from mockdriver.checks.tables import StoredTables, Tables
from mockdriver.cloud.errors import CallerGone
from mockdriver.driver.context import DriverContext
from mockdriver.driver.status import truncate
from mockdriver.journal import Entry, Journal
from mockdriver.journal.entry import parse_message
from mockdriver.journal.violations import Finding, Findings, Hazard, Rule, Violations
from mockdriver.request_errors import DriverError, PathInTheWay
from mockdriver.runtime import Runtime

_NODE_SETUP = (
    ordering.setup_order,
    ordering.unique_path,
    references.volume_context,
    references.publish_context,
)
_CHECKS: Mapping[str, tuple[Callable[[Call, History, DriverContext], Findings], ...]] = {
    "CreateVolume": (
        topologies.syntax,
        topologies.topology_requirement,
        references.restore,
        references.foreign_volume,
    ),
    "DeleteVolume": (ordering.delete_order, references.foreign_volume),
    "ControllerGetNodeInfo": (references.node_id,),
    "ControllerPublishVolume": (
        references.node_id,
        references.volume_context,
        topologies.accessibility,
        ordering.second_node,
    ),
    "ControllerUnpublishVolume": (
        ordering.detach_order,
        references.foreign_volume,
        references.unpublished_node,
    ),
    "ControllerExpandVolume": (references.foreign_volume, ordering.offline_expansion),
    "ControllerModifyVolume": (references.foreign_volume,),
    "ValidateVolumeCapabilities": (references.volume_context,),
    "CreateSnapshot": (
        topologies.syntax,
        topologies.topology_requirement,
        references.foreign_volume,
    ),
    "GetCapacity": (topologies.syntax,),
    "DeleteSnapshot": (references.group_snapshot,),
    "CreateVolumeGroupSnapshot": (references.foreign_volume,),
    "DeleteVolumeGroupSnapshot": (),
    "NodeStageVolume": (*_NODE_SETUP, ordering.attaching_stage),
    "NodePublishVolume": (*_NODE_SETUP, ordering.second_target),
    "NodeUnpublishVolume": (ordering.node_expansion,),
    "NodeUnstageVolume": (ordering.unstage_order,),
    "NodeExpandVolume": (ordering.expand_order, ordering.staging_path),
    "NodeGetVolumeStats": (ordering.staging_path,),
}
"""The checks of each RPC whose start the history records.

They run before faults apply, so no fault can hide a violation.
"""

_ROUTINE_RPCS = frozenset({"CreateVolume", "DeleteVolume", *STEP_RPCS})
"""The RPCs whose plain success needs no write, because `History.resume` can infer it."""


class RuleChecker:
    def __init__(
        self, driver: DriverContext, runtime: Runtime, journal: Journal, origins: Origins
    ) -> None:
        self._driver = driver
        self._journal = journal
        self._origins = origins
        self._lock = runtime.lock()
        self._stored: StoredTables | None = None
        self._stored_after = 0
        self._start_history()
        self.optional = OptionalChecker(driver, self._history, runtime, journal, self._lock)

    def reset(self) -> None:
        """Forget earlier calls, because the cloud that they referred to was replaced."""
        with self._lock:
            self._start_history()
            self.optional.reset(self._history)
            if self._stored is not None:
                self._stored.follow(self.tables())

    def tables(self) -> Tables:
        """Return what a restarted server must know to judge the next calls."""
        return {**self._history.tables, **self._retries.tables, **self.optional.tables}

    def resume(self, stored: StoredTables, after: int) -> None:
        """Continue with `tables` that earlier processes have filled since the call `after`."""
        # Thousands of nodes can register at once, so a first lookup stores only its response.
        for node_id, data in self._history.lookups.items():
            response = csi_pb2.ControllerGetNodeInfoResponse.FromString(data)
            self._history.add_node_topology(node_id, response)
            self.optional.succeed(Call("ControllerGetNodeInfo", None, node_id, 0), response, data)
        self._stored, self._stored_after = stored, after
        stored.follow(self.tables())
        self._history.resume(after)
        self._retries.resume()
        self.optional.resume()

    def store(self, call: Call | None = None) -> None:
        """Write the changed `tables` to the state file, with those of the volume of `call`."""
        if self._stored is None:
            return
        if call is not None and call.rpc in VOLUME_RPCS:
            tables = self._history.tables
            for table in tables["volumes"], tables["steps"], self.optional.tables["expansions"]:
                table.touch(getattr(call.request, "volume_id", ""))
        self._stored.flush()

    def _is_inferable(
        self, entry: Entry, call: Call, origin: Origin | None, stored: StoredTables
    ) -> bool:
        """Return whether the state file's resources already show what a success told the CO."""
        if call.rpc not in _ROUTINE_RPCS or entry.faults or entry.notes or entry.warnings:
            return False
        # A resource that was already there, such as a scenario's attachment, shows no call.
        if call.rpc in CREATED_KINDS and (origin is None or origin.sequence <= self._stored_after):
            return False
        id = getattr(call.request, "volume_id", "")
        return not (
            stored.is_outdated_by(("volumes", id), ("steps", id)) or self._retries.has_failures()
        )

    def _start_history(self) -> None:
        self._history = History(self._driver, self._journal, self._origins)
        self._retries = Retries(self._driver, self._history, self._journal)

    def continue_with(self, driver: DriverContext) -> None:
        """Check the calls of a restarted driver, and keep the history of the earlier calls."""
        self._driver = self.optional.driver = self._retries.driver = driver
        self._history.capabilities.set_actual(driver.config.capabilities)
        self._history.reports_published_volumes = driver.config.report_published_volumes

    def due_unstages(self) -> list[Violations]:
        """Return the findings that DELETE_BEFORE_UNSTAGE excuses only once an unstage follows."""
        with self._lock:
            return list(filter(self._journal.covers, self._history.due_unstages.values()))

    def before(self, entry: Entry, request: object) -> Call:
        """Check a request that has passed field validation."""
        call = _call(entry, request)
        self._record(entry, fields.check(call, self._history.capabilities))
        if (checks := _CHECKS.get(call.rpc)) is not None:
            with self._lock:
                if entry.is_abandoned():
                    return call  # The history may already include the CO's later calls.
                for check in checks:
                    for finding in check(call, self._history, self._driver):
                        self._journal.note(entry, finding)
                self._history.begin(call)
        return call

    def succeeded(
        self, entry: Entry, call: Call, response: Message, data: bytes, origin: Origin | None
    ) -> None:
        with self._lock:
            is_lookup = call.rpc == "ControllerGetNodeInfo"
            is_first_lookup = is_lookup and call.node_id not in self._history.lookups
            self._record(entry, self._retries.succeed(call, response))
            self.optional.succeed(call, response, data)
            self._history.succeed(call, response, data, has_fault=bool(entry.faults))
            if self._stored is not None and is_first_lookup:
                self._stored.skip(("limits", call.node_id), ("node_topologies", call.node_id))
        if self._stored is not None and not self._is_inferable(entry, call, origin, self._stored):
            self.store(call)

    def rejected(self, entry: Entry, error: Exception) -> None:
        """Record the spec violation, if any, for which the driver rejected a request.

        The violation is recorded even if a fault then sends the CO a different response.
        """
        rule = _violated_rule(error)
        if rule is not None and not any(note.startswith(f"{rule}:") for note in entry.notes):
            finding = Finding(rule, truncate(str(error)))
            # The driver limits the length of a path, but CSI does not.
            if rule is Rule.SIZE_LIMIT and getattr(error, "field", "").endswith("_path"):
                finding = finding.as_warning(Hazard.UNUSABLE_PATH)
            self._journal.note(entry, finding)

    def failed(self, entry: Entry, call: Call | None, error: Exception, code: str) -> None:
        """Record an error. `call` is None if the request was rejected before it was checked."""
        self.rejected(entry, error)
        if entry.is_abandoned():
            error, code = CallerGone("the CO never received the error"), "CANCELLED"
        if call is None:
            request = parse_message(entry.request_type, entry.request_bytes)
            if request is None or entry.omitted_bytes:
                return
            call = _call(entry, request)
        with self._lock:
            self._record(entry, self._retries.fail(call, error, code))
            self.optional.fail(call, error, code)
            self._history.fail(call, code)
        self.store(call)

    def _record(self, entry: Entry, findings: Findings) -> None:
        for finding in findings:
            self._journal.note(entry, finding)


def _call(entry: Entry, request: object) -> Call:
    node_id = getattr(request, "node_id", entry.node_id or "")
    return Call(entry.rpc, request, node_id, entry.sequence)


def _violated_rule(error: Exception) -> Rule | None:
    """Return the rule whose violation caused an error. Most errors are not the CO's fault."""
    if isinstance(error, PathInTheWay) and error.missing:
        return Rule.DIRECTORY_EXISTS
    return error.rule if isinstance(error, DriverError) else None
