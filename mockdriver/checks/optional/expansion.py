"""Detects a NodeExpandVolume call that the CO skipped after a lost ControllerExpandVolume."""

from __future__ import annotations

from dataclasses import dataclass, field

from mockdriver.checks.history import History
from mockdriver.checks.steps import (
    MAX_RECORDS,
    MAX_STEPS,
    UNKNOWN_OUTCOME,
    Call,
    Step,
    step_of,
)
from mockdriver.checks.tables import BoundedDict
from mockdriver.driver.context import DriverContext
from mockdriver.journal.violations import OptionalCheck, Violations

_NO_RETRY = frozenset({"INVALID_ARGUMENT", "OUT_OF_RANGE", "UNIMPLEMENTED"})
"""After these errors, the CO can neither repeat the expansion nor finish it on the node."""


@dataclass(slots=True)
class _Lost:
    """A ControllerExpandVolume call with an unknown outcome, and what the CO has done since."""

    sequence: int
    code: str
    size_before_bytes: int
    is_confirmed: bool = False
    """Whether a retry has told the CO that the volume needs a node expansion."""
    targets: set[Step] = field(default_factory=set)
    """The targets that the CO has published since."""
    finding: Violations | None = None


class Expansions:
    """Follows each volume from a lost expansion to its NodeExpandVolume. Not thread-safe.

    A CO can retry in the background while a short workload runs, so a later attempt to finish the
    expansion withdraws the finding.
    """

    def __init__(self) -> None:
        self.lost = BoundedDict[str, _Lost](MAX_RECORDS)

    def fail(self, call: Call, code: str, history: History) -> None:
        if call.rpc == "NodeExpandVolume":
            self.lost.pop(call.request.volume_id, None)
        elif call.rpc == "ControllerExpandVolume":
            volume_id = call.request.volume_id
            volume = history.volumes.get(volume_id)
            if code in UNKNOWN_OUTCOME and volume is not None and volume.size_before_expansion:
                self.lost[volume_id] = _Lost(call.sequence, code, volume.size_before_expansion)
            elif code in _NO_RETRY:
                self.lost.pop(volume_id, None)
            elif volume_id in self.lost:
                self.lost[volume_id].finding = None

    def succeed(self, call: Call, response: object, history: History) -> None:
        """Record a response for a volume in `lost`."""
        volume_id = call.request.volume_id
        lost = self.lost[volume_id]
        if call.rpc == "NodePublishVolume" and len(lost.targets) < MAX_STEPS:
            # Repeating the call for a running workload does not start a new use.
            if not history.steps.belief(volume_id, step_of(call)).done:
                lost.targets.add(step_of(call))
        elif getattr(response, "node_expansion_required", False):
            lost.is_confirmed, lost.finding = True, None
        elif call.rpc in ("ControllerExpandVolume", "NodeExpandVolume") or (
            call.rpc == "DeleteVolume" and lost.finding is None
        ):
            del self.lost[volume_id]

    def unpublish(self, call: Call, driver: DriverContext) -> None:
        """Check a NodeUnpublishVolume request for a volume in `lost`."""
        volume_id, step = call.request.volume_id, step_of(call)
        lost = self.lost[volume_id]
        # A CO that gives up after the error and removes its workload has skipped nothing.
        if lost.finding is not None or not (lost.is_confirmed or step in lost.targets):
            return
        target = driver.mounts.of_node(call.node_id).published.get(step.path)
        if target is None or target.volume_id != volume_id or not target.use.writable:
            return
        disk = driver.cloud.inspect(lambda store: store.disks.get(volume_id))
        if disk is not None and disk.size_bytes > lost.size_before_bytes:
            detail = (
                f"the volume was used without NodeExpandVolume, although it grew in call "
                f"{lost.sequence}, ControllerExpandVolume, which ended with {lost.code}"
            )
            lost.finding = Violations(
                OptionalCheck.LOST_EXPANSION, 1, call.sequence, call.rpc, detail
            )
