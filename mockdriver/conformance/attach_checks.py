"""The checks that publish test volumes to the node."""

from __future__ import annotations

from mockdriver.conformance.default_checks import DefaultChecks, NodeInfo
from mockdriver.conformance.plugin import CallError
from mockdriver.conformance.redaction import Redactor
from mockdriver.conformance.report import Report
from mockdriver.conformance.requirements import ATTACH, FILL
from mockdriver.conformance.volumes import Volume, Volumes

_LOOKUPS_AFTER_UNPUBLISH = 5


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
        show: Redactor,
    ) -> None:
        self._checks = checks
        self._volumes = volumes
        self._idle = idle
        self._report = report
        self._show = show
        self._published: set[str] = set()
        """The IDs of the test volumes that fill the node."""

    def run(self, fill: int | None) -> None:
        try:
            volume = self._volumes.create()
            self._check_one_volume(volume)
            if fill:
                self._check_full_node(volume, fill)
        except CallError as error:
            self._report.check("test-volumes", False, str(error))
            self._report.skip((*ATTACH, *FILL), "test-volumes failed")

    def _check_one_volume(self, volume: Volume) -> None:
        report, show = self._report, self._show
        self._volumes.publish(volume)
        entries = self._check_published(volume)
        self._volumes.unpublish(volume)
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
        report.skip(["unlisted"], "the volume was never listed")

    def _check_published(self, volume: Volume) -> frozenset[str]:
        """Check the node's info after a publish. Return the new IDs in `published_volumes`."""
        report, show = self._report, self._show
        if (info := self._checks.lookup()) is None:
            report.skip(("same-volume-id", "listed", "limit-is-total"), "a lookup failed")
            return frozenset()
        self._check_rest_is_unchanged(info)
        published = f"published {show.text(volume.id)}"
        if new := info.volumes - self._idle.volumes:
            observed = f"{published}, new entries {show.items(new)}"
            report.check("same-volume-id", new == {volume.id}, observed)
        if info.volumes:
            observed = f"{published}, listed {show.items(info.volumes)}"
            report.check("listed", volume.id in info.volumes, observed)
        report.skip(("same-volume-id", "listed"), "published_volumes has no new entry")
        return new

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
        self._report.skip(["limit-is-total"], "the driver reports no limit")

    def _check_full_node(self, first: Volume, maximum: int) -> None:
        report, limit, listed = self._report, self._idle.limit, len(self._idle.volumes)
        count, refusal = self._publish_until_refused(first, maximum)
        if (info := self._checks.lookup()) is not None:
            self._check_rest_is_unchanged(info)
            self._check_listed(info, frozenset(self._published))
        free = limit - listed
        observed = f"limit {limit}, {listed} listed, {count} published"
        observed += f", then {refusal}" if refusal else ""
        if limit <= 0:
            report.skip(("limit-fits", "limit-tight"), "the driver reports no limit")
        elif refusal or count >= free:
            report.check("limit-fits", count >= free, observed)
            if count > free or (refusal and count == free):
                report.check("limit-tight", count == free, observed)
        if refusal is None:
            hint = f"; requires --fill {free + 1}" if count <= free else ""
            report.skip(FILL, f"all {count} volumes were published{hint}")
            return
        self._checks.check_error_format(refusal)
        exhausted = refusal.code == "RESOURCE_EXHAUSTED"
        if exhausted or 0 < free <= count:
            report.check("exhausted-code", exhausted, str(refusal))
        elif limit <= 0:
            # The driver reports no limit, so the error may be unrelated to a full node.
            raise refusal
        report.skip(FILL, "a publish failed below the limit")

    def _publish_until_refused(self, first: Volume, maximum: int) -> tuple[int, CallError | None]:
        """Return the number of published volumes, and the error from the publish that failed."""
        for count in range(maximum):
            volume = self._volumes.create() if count else first
            try:
                self._volumes.publish(volume)
            except CallError as error:
                return count, error
            self._published.add(volume.id)
        return maximum, None
