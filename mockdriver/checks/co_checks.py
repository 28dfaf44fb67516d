"""Connects the rule checks and the leak check to the driver's calls."""

from __future__ import annotations

from collections.abc import Iterator
from contextlib import contextmanager
from dataclasses import dataclass
from functools import partial

from google.protobuf.message import Message

from mockdriver.checks.checker import RuleChecker
from mockdriver.checks.optional.checker import CHECKED_RPCS
from mockdriver.checks.origins import Origin, Origins
from mockdriver.checks.steps import Call
from mockdriver.cloud import Cloud
from mockdriver.driver.context import DriverContext
from mockdriver.driver.in_flight import RpcContext
from mockdriver.driver.observer import CallObserver
from mockdriver.journal import Entry, Journal
from mockdriver.mounts.mount_table import MountTables
from mockdriver.runtime import Runtime


@dataclass(slots=True)
class _Observed:
    parsed: Call
    origin: Origin | None = None
    attachment: Origin | None = None
    """The origin of the attachment that NodeStageVolume makes with `attach_on_stage`."""


class CoChecks(CallObserver):
    """Judges the CO. It outlives each driver, because the CO does too."""

    rules: RuleChecker
    """The rule checks. They exist once the first driver has started."""

    def __init__(
        self, cloud: Cloud, mounts: MountTables, runtime: Runtime, journal: Journal
    ) -> None:
        self._runtime = runtime
        self._journal = journal
        self.origins = Origins(cloud, mounts, runtime)

    def watch(self, driver: DriverContext) -> None:
        self._attaches_on_stage = driver.config.attach_on_stage
        if hasattr(self, "rules"):
            self.rules.continue_with(driver)
        else:
            self.rules = RuleChecker(driver, self._runtime, self._journal, self.origins)

    @contextmanager
    def replacing_cloud(self) -> Iterator[None]:
        """Forget the earlier calls if the `with` block, which replaces the cloud, succeeds."""
        with self.origins.discarding():
            yield
        self.rules.reset()

    def received(self, entry: Entry, request: Message) -> _Observed:
        return _Observed(self.rules.before(entry, request))

    def starting(self, call: _Observed, caller: RpcContext) -> None:
        call.origin = self.origins.track(caller.entry, call.parsed.request)
        if self._attaches_on_stage and call.parsed.rpc == "NodeStageVolume":
            call.attachment = self.origins.track(caller.entry, call.parsed.request, "attachment")
        caller.on_block = partial(self._blocking, caller.entry, call)
        if call.parsed.rpc in CHECKED_RPCS:
            self.rules.optional.start(call.parsed, caller)

    def _blocking(self, entry: Entry, call: _Observed) -> None:
        """Store what the next process needs if this one is killed while a call waits."""
        self._journal.note_eventful(entry.rpc)
        self.rules.store(call.parsed)
        for origin in filter(None, (call.origin, call.attachment)):
            self.origins.block(origin)

    def rejected(self, entry: Entry, error: Exception) -> None:
        self.rules.rejected(entry, error)

    def succeeded(self, entry: Entry, call: _Observed, response: Message, data: bytes) -> None:
        self.rules.succeeded(entry, call.parsed, response, data, call.origin)
        self.origins.acknowledge(call.origin)
        self.origins.acknowledge(call.attachment)

    def failed(self, entry: Entry, call: _Observed | None, error: Exception, code: str) -> None:
        if call is not None:
            self.origins.fail(call.origin)
            self.origins.fail(call.attachment)
        self.rules.failed(entry, None if call is None else call.parsed, error, code)
