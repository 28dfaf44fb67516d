"""Runs the rule checks before and after each call."""

from __future__ import annotations

from csi_spec import csi_pb2
from mockdriver.cloud.errors import DiskSizeNotAllowed, DiskSnapshotElsewhere, ZoneMismatch
from mockdriver.driver.co_rules import fields, lifecycle
from mockdriver.driver.co_rules.call import Call, Findings
from mockdriver.driver.co_rules.history import RECORDED_RPCS, History
from mockdriver.driver.co_rules.retries import Retries
from mockdriver.driver.context import DriverContext
from mockdriver.driver.errors import DriverError, PathInTheWay
from mockdriver.driver.status import truncate
from mockdriver.journal import Entry, Journal
from mockdriver.journal.entry import parse_message
from mockdriver.journal.violations import Finding, Rule
from mockdriver.runtime import Runtime


class RuleChecker:
    def __init__(self, driver: DriverContext, runtime: Runtime, journal: Journal) -> None:
        self._driver = driver
        self._runtime = runtime
        self._journal = journal
        self._lock = runtime.lock()
        self._history, self._retries = History(driver), Retries()

    def reset(self) -> None:
        """Forget earlier calls, because the cloud that they referred to was replaced."""
        with self._lock:
            self._history, self._retries = History(self._driver), Retries()

    def continue_from(self, stopped: RuleChecker) -> None:
        """Take over the history of a stopped driver."""
        self._history, self._retries = stopped._history, stopped._retries

    def before(self, entry: Entry, request: object) -> Call:
        """Check a request that has passed field validation."""
        call = _call(entry, request)
        self._record(entry, fields.check(call, self._driver.config.capabilities))
        if checks := lifecycle.CHECKS.get(call.rpc):
            with self._lock:
                for check in checks:
                    self._record(entry, check(call, self._history, self._driver))
                self._history.begin(call)
        return call

    def succeeded(self, entry: Entry, call: Call, response: bytes) -> None:
        with self._lock:
            self._record(entry, self._retries.check(call, entry, "OK", self._runtime.now()))
            if call.rpc in RECORDED_RPCS:
                self._history.succeed(call, entry.response_type.FromString(response))
                self._history.end(call)

    def failed(self, entry: Entry, error: Exception, code: str) -> None:
        request = parse_message(entry.request_type, entry.request_bytes)
        if rule := _violated_rule(error, request, injected=bool(entry.faults)):
            self._journal.note(entry, Finding(rule, truncate(str(error))))
        if request is not None and not entry.omitted_bytes:
            call = _call(entry, request)
            with self._lock:
                self._record(entry, self._retries.check(call, entry, code, self._runtime.now()))
                self._history.end(call)

    def _record(self, entry: Entry, findings: Findings) -> None:
        for rule, detail in findings:
            self._journal.note(entry, Finding(rule, detail))


def _call(entry: Entry, request: object) -> Call:
    return Call(entry.rpc, request, getattr(request, "node_id", entry.node_id or ""))


def _violated_rule(error: Exception, request: object, *, injected: bool) -> Rule | None:
    """Return the rule whose violation caused an error. Most errors are not the CO's fault."""
    if isinstance(error, ZoneMismatch | DiskSnapshotElsewhere) and not injected:
        return Rule.ACCESSIBILITY
    if (
        isinstance(error, DiskSizeNotAllowed)
        and not injected
        and error.size_gib < error.min_gib
        and isinstance(request, csi_pb2.CreateVolumeRequest)
        and request.volume_content_source.HasField("snapshot")
    ):
        return Rule.FIELD_VALUE
    if isinstance(error, PathInTheWay) and error.missing:
        return Rule.DIRECTORY_EXISTS
    return error.rule if isinstance(error, DriverError) else None
