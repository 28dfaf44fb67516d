"""The checks that publish test volumes to the node."""

from __future__ import annotations

from mockdriver.conformance.default_checks import DefaultChecks, NodeInfo
from mockdriver.conformance.plugin import EXHAUSTED, CallError, Plugin
from mockdriver.conformance.report import Report
from mockdriver.conformance.requirements import ATTACH, FILL
from mockdriver.conformance.volumes import QuotaExceeded, Volume, Volumes

_LOOKUPS_AFTER_UNPUBLISH = 5
_FIRST_POLL_SECONDS = 0.05
_MAX_POLL_SECONDS = 1.0


class AttachChecks:
    """Publishes test volumes, and checks how the driver reports them and enforces its limit.

    `idle` is what ControllerGetNodeInfo reported for the node before any test volume was published.
    """

    def __init__(
        self,
        checks: DefaultChecks,
        volumes: Volumes,
        idle: NodeInfo,
        report: Report,
        controller: Plugin,
    ) -> None:
        self._checks = checks
        self._volumes = volumes
        self._idle = idle
        self._report = report
        self._controller = controller
        self._show = controller.show
        self._published: set[str] = set()
        """The IDs of the test volumes that fill the node."""

    def run(self, fill: int | None, list_wait_seconds: float) -> None:
        try:
            volume = self._volumes.create()
            self._check_one_volume(volume, list_wait_seconds)
            if fill:
                self._check_full_node(volume, fill)
        except QuotaExceeded as error:
            self._report.add("test-volumes", "warn", str(error))
            self._report.skip((*ATTACH, *FILL), "no volume could be created")
        except CallError as error:
            self._report.check("test-volumes", False, str(error))
            self._report.skip((*ATTACH, *FILL), "test-volumes failed")

    def _check_one_volume(self, volume: Volume, list_wait_seconds: float) -> None:
        report, show = self._report, self._show
        self._volumes.publish(volume)
        entries = self._check_published(volume, list_wait_seconds)
        # If the driver has a cache, these lookups keep it filled during a slow unpublish.
        self._volumes.unpublish(volume, meanwhile=self._checks.unchecked_lookup)
        report.check("test-volumes", True, f"volume_id {show.text(volume.id)}")
        for number in range(1, _LOOKUPS_AFTER_UNPUBLISH + 1):
            if (info := self._checks.lookup()) is None:
                report.skip(ATTACH, "a lookup failed")
                return
            if stale := info.volumes & {volume.id, *entries}:
                report.check("unlisted", False, f"lookup {number} lists {show.items(stale)}")
                return
        if entries:
            report.check("unlisted", True, f"{_LOOKUPS_AFTER_UNPUBLISH} lookups omit it")
        else:
            report.skip(
                ["unlisted"],
                f"the volume was not listed within {list_wait_seconds:g} s (--list-wait)",
            )

    def _check_published(self, volume: Volume, wait_seconds: float) -> frozenset[str]:
        """Check the node's info after a publish. Return the new IDs in `published_volumes`."""
        report, show = self._report, self._show
        info, lookups = self._wait_for_new_entry(wait_seconds)
        if info is None:
            report.skip(("same-volume-id", "listed", "limit-is-total"), "a lookup failed")
            return frozenset()
        published = f"published {show.text(volume.id)}"
        if new := info.volumes - self._idle.volumes:
            observed = f"{published}, new entries {show.items(new)}"
            report.check("same-volume-id", new == {volume.id}, observed)
            if lookups > 1:
                report.check("listed", False, f"{published}, first listed by lookup {lookups}")
        if info.volumes:
            observed = f"{published}, listed {show.items(info.volumes)}"
            report.check("listed", volume.id in info.volumes, observed)
        report.skip(("same-volume-id", "listed"), "published_volumes has no new entry")
        return new

    def _wait_for_new_entry(self, seconds: float) -> tuple[NodeInfo | None, int]:
        """Repeat the lookup until the list grows. Return the last info and the number of lookups.

        A list that lags or is cached can only be stale after the unpublish if it had the volume.
        """
        now = self._controller.runtime.now
        deadline, pause, lookups = now() + seconds, _FIRST_POLL_SECONDS, 0
        while True:
            is_last = now() >= deadline
            lookups += 1
            if (info := self._checks.lookup()) is None:
                return None, lookups
            self._check_rest_is_unchanged(info)
            if is_last or info.volumes - self._idle.volumes:
                return info, lookups
            self._controller.pause(pause)
            pause = min(1.5 * pause, _MAX_POLL_SECONDS)

    def _check_listed(self, info: NodeInfo, attached: frozenset[str]) -> None:
        if info.volumes and (missing := attached - info.volumes):
            self._report.check("listed", False, f"the list lacks {self._show.items(missing)}")

    def _check_rest_is_unchanged(self, info: NodeInfo) -> None:
        """Check that a publish kept the topology and listed disks, and did not lower the limit."""
        if info.topology != self._idle.topology:
            self._report.check("idempotent", False, "the topology changed after a publish")
        self._check_listed(info, self._idle.volumes)
        before = self._idle.limit
        if before > 0:
            observed = f"{before} before, {info.limit} after"
            self._report.check("limit-is-total", info.limit >= before, observed)
        else:
            self._report.skip(["limit-is-total"], "the driver reports no limit")

    def _check_full_node(self, first: Volume, maximum: int) -> None:
        report, limit, listed = self._report, self._idle.limit, len(self._idle.volumes)
        try:
            count, refusal = self._publish_until_refused(first, maximum)
        except QuotaExceeded as error:
            report.skip(FILL, f"{len(self._published)} published; {error}")
            return
        if (info := self._checks.lookup()) is not None:
            self._check_rest_is_unchanged(info)
            self._check_listed(info, frozenset(self._published))
        free = limit - listed
        observed = f"limit {limit}, {listed} listed, {count} published"
        observed += f", then {refusal}" if refusal else ""
        # If the driver omits the list, its limit includes the CSI volumes already on the node.
        unlisted = 0
        if refusal and count < free and not (info or self._idle).volumes:
            unlisted = self._volumes.others_on_node()
            observed += "; without published_volumes, this check needs a node with no CSI volumes"
        if limit <= 0:
            report.skip(("limit-fits", "limit-tight"), "the driver reports no limit")
        elif count < free <= count + unlisted:
            report.skip(("limit-fits", "limit-tight"), observed)
        elif refusal or count >= free:
            report.check("limit-fits", count >= free, observed)
            if count > free or (refusal and count == free):
                report.check("limit-tight", count == free, observed)
        if refusal is None:
            hint = f"; requires --fill {free + 1}" if count <= free else ""
            report.skip(FILL, f"all {count} volumes were published{hint}")
            return
        self._checks.check_error_format(refusal)
        exhausted = refusal.code == EXHAUSTED
        if exhausted or 0 < free <= count:
            report.check("exhausted-code", exhausted, str(refusal))
        elif limit <= 0:
            # The driver reports no limit, so the error may be unrelated to a full node.
            raise refusal
        report.skip(FILL, "a publish failed below the limit")

    def _publish_until_refused(self, first: Volume, maximum: int) -> tuple[int, CallError | None]:
        """Return the number of published volumes, and the error from the publish that failed."""
        free = self._idle.limit - len(self._idle.volumes)
        for count in range(maximum):
            volume = self._volumes.create() if count else first
            try:
                self._volumes.publish(volume, node_is_full=0 < free <= count)
            except CallError as error:
                return count, error
            self._published.add(volume.id)
        return maximum, None
