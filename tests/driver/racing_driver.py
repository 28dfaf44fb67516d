"""A driver that runs concurrent calls in a thread schedule determined by a seed."""

from __future__ import annotations

from collections.abc import Callable, Mapping

from mockdriver.cloud import IMMEDIATELY, Quota, Transition
from mockdriver.co.calling import CallResult
from mockdriver.journal.log_lines import LogFormat, call_line
from tests.cloud.small_region import SmallRegion
from tests.driver.small_driver import SmallDriver
from tests.seeded_runtime import SeededRuntime

Action = Callable[[], CallResult | None]


class RacingDriver(SmallDriver):
    """Runs actions concurrently on virtual time. Raises `Deadlock` if an action blocks forever."""

    def __init__(
        self,
        seed: int,
        *,
        attach: Transition = IMMEDIATELY,
        detach: Transition = IMMEDIATELY,
        quotas: Mapping[str, Quota] | None = None,
    ) -> None:
        self.seeded = SeededRuntime(seed)
        super().__init__(
            SmallRegion(runtime=self.seeded, attach=attach, detach=detach, quotas=quotas)
        )

    def run(self, *actions: Action) -> list[CallResult | None]:
        """Run the actions concurrently, and return their results in argument order."""
        results: list[CallResult | None] = [None] * len(actions)

        def task(index: int, action: Action) -> Callable[[], None]:
            def act() -> None:
                results[index] = action()

            return act

        self.seeded.run(*[task(index, action) for index, action in enumerate(actions)])
        return results

    def run_for_codes(self, *actions: Action) -> list[str]:
        """Like `run`, but return status codes, and skip the actions that return None."""
        return [result.code for result in self.run(*actions) if result is not None]

    def later(self, seconds: float, *actions: Action) -> Action:
        """Return an action that sleeps, runs `actions` in order, and returns the last result."""

        def act() -> CallResult | None:
            self.pause(seconds)
            results = [action() for action in actions]
            return results[-1]

        return act

    def later_without_result(self, seconds: float, action: Callable[[], object]) -> Action:
        """Return an action that sleeps, runs `action`, and discards its result."""

        def act() -> None:
            self.pause(seconds)
            action()

        return act

    def journal_text(self) -> str:
        """Return the whole journal as log lines."""
        epoch_seconds = self.runtime.epoch_seconds
        lines = [call_line(e, LogFormat.JSON, epoch_seconds) for e in self.journal.entries()]
        return "\n".join(lines)

    def assert_idle(self) -> None:
        """Assert that every call has ended and released its locks and watchers."""
        assert "RUNNING" not in self.codes()
        assert self.keys_in_flight() == 0
        assert self.region.cloud.core._watchers == {}
        assert self.journal.in_flight() == 0
