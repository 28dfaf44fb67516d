"""Asks the driver what happened during a run."""

from __future__ import annotations

import re
from collections import Counter
from collections.abc import Iterator, Sequence

from mockdriver.client import Call, ControlClient, ControlError
from mockdriver.client.timeline import Timeline, relevant_timelines
from mockdriver.control.v1 import journal_pb2
from mockdriver.durations import format_duration
from mockdriver.explore.command import Exit
from mockdriver.explore.execution import raise_if_stopped
from mockdriver.explore.kinds import Injection
from mockdriver.explore.own_faults import decided_outcome
from mockdriver.explore.rpcs import LOOKUP_RPCS, RPCS
from mockdriver.explore.run import LEAK_KINDS, ExploreError, Run, Settings
from mockdriver.runtime import Event, WallRuntime

MAX_SAVED_CALLS = 10_000

_SETTLE_STEP_SECONDS = 1.0
"""The longest single wait for cleanup, so that an interrupt takes effect promptly."""


class Observer:
    """Observes one driver, from its creation or the end of one run to the end of the next."""

    def __init__(
        self, control: ControlClient, settings: Settings, fault_name: str, stop: Event
    ) -> None:
        self._control = control
        self._settings = settings
        self._fault_name = fault_name
        self._stop = stop
        self._clock = WallRuntime()
        self._rules = self._verify_rules()
        self.after = self.last_sequence()
        """The sequence number of the last call before the current run."""

    def settle(self, quiet_seconds: float) -> Sequence[journal_pb2.Leak]:
        """Wait until the CO has cleaned up and is quiet, for at most --settle. Return the leaks."""
        deadline = self._clock.now() + self._settings.settle_seconds
        while True:
            remaining = deadline - self._clock.now()
            response = self._leaks(self.after, min(max(remaining, 0), _SETTLE_STEP_SECONDS))
            remaining = deadline - self._clock.now()
            is_clean = response.met and not response.in_flight
            if remaining <= 0 or (is_clean and self._stays_quiet(min(quiet_seconds, remaining))):
                return response.leaks
            raise_if_stopped(self._stop)

    def finish(
        self, injection: Injection | None, exit: Exit, leaks: Sequence[journal_pb2.Leak], seen: int
    ) -> Run:
        """Return what the driver knows of the run, and begin the next one.

        `leaks` were found when `seen` was the last call. Those of later calls are added.
        """
        after, before, rules = self.after, self._rules, self._verify_rules()
        listed = self._control.journal.ListCalls(
            filter=journal_pb2.CallFilter(after=after), limit=MAX_SAVED_CALLS
        )
        calls = [Call(call) for call in listed.calls]
        self._rules, self.after = rules, calls[-1].sequence if calls else after
        if self.after > seen:
            leaks = [*leaks, *(leak for leak in self._leaks(seen).leaks if leak not in leaks)]
        faulted = [call for call in calls if any(map(self._is_injected, call.faults))]
        others = (call for call in calls if not any(map(self._is_injected, call.faults)))
        return Run(
            injection=injection,
            exit=exit,
            after=after,
            calls=calls,
            faulted=faulted,
            taken=list(filter(decided_outcome, others)),
            was_reached=self._has_fired(after) and injection is not None,
            held=None,
            check=None,
            leaks=leaks,
            violations=Counter(rules.reported_violations) - Counter(before.reported_violations),
            warnings=Counter(rules.reported_warnings) - Counter(before.reported_warnings),
            optional_warnings={},
            occurrences=self._occurrences(after, calls),
        )

    def last_sequence(self) -> int:
        return self._control.journal.CountCalls().last_sequence

    def count(self, after: int, rpc: str) -> int:
        response = self._control.journal.CountCalls(
            filter=journal_pb2.CallFilter(after=after, rpc=rpc)
        )
        if response.incomplete:
            raise ExploreError(f"some calls of the run are unknown: {response.incomplete}")
        return response.count

    def timelines(self, run: Run, details: Sequence[str]) -> str:
        """Return the timelines of the volumes or nodes that `details` mentions, or else of all."""
        timelines = relevant_timelines(
            self._control.diagnostics, "\n".join(details), after=run.after, limit=MAX_SAVED_CALLS
        ) or [self._control.timeline(after=run.after)]
        return "\n\n".join(str(self._without_own_events(timeline)) for timeline in timelines)

    def _stays_quiet(self, seconds: float) -> bool:
        """Wait, and return whether the CO only polled in the meantime."""
        since = journal_pb2.CallFilter(after=self.last_sequence())
        self._clock.wait(self._stop, self._clock.now() + seconds)
        calls = self._control.journal.ListCalls(filter=since).calls
        return not any(call.rpc in RPCS and call.rpc not in LOOKUP_RPCS for call in calls)

    def _leaks(self, after: int, seconds: float = 0) -> journal_pb2.ExpectNoLeaksResponse:
        response = self._control.journal.ExpectNoLeaks(
            after=after,
            timeout=format_duration(round(seconds, 3)),
            ignore=[name for name in self._settings.ignore if name in LEAK_KINDS],
        )
        if not response.met and not response.leaks:
            raise ExploreError(f"the command must not reset the driver: {response.problem}")
        return response

    def _verify_rules(self, after: int = 0) -> journal_pb2.VerifyRulesResponse:
        settings = self._settings
        ignore = [name for name in settings.ignore if name not in LEAK_KINDS]
        return self._control.journal.VerifyRules(
            ignore=ignore, preset=settings.preset, enable=settings.enable, after=after
        )

    def _occurrences(self, after: int, calls: Sequence[Call]) -> Sequence[journal_pb2.Occurrence]:
        try:
            return self._verify_rules(after).occurrences
        except ControlError as error:
            if error.code.name != "INVALID_ARGUMENT":
                raise
            return list(_noted(calls))  # A driver before 0.5.0 rejects `after`.

    def _has_fired(self, after: int) -> bool:
        """Return whether the fault acted. Raises ExploreError if a restart has lost calls."""
        with_fault = journal_pb2.CallFilter(after=after, fault=self._fault_name)
        response = self._control.journal.CountCalls(filter=with_fault)
        if response.cleared:
            raise ExploreError(f"some calls of the run are unknown: {response.incomplete}")
        # The run without faults fitted in the journal. If this one does not, the fault has made
        # the CO retry in a tight loop.
        return response.count > 0 or bool(response.incomplete)

    def _is_injected(self, fault: str) -> bool:
        return fault in (self._fault_name, f"{self._fault_name}-later")

    def _without_own_events(self, timeline: Timeline) -> Timeline:
        """Drop the control calls that set up and ended the run. A call still shows its fault."""
        own_name = re.compile(rf"(?<![\w/.-]){self._fault_name}(-later|-\d+)?(?![\w/.-])")
        message = timeline.original
        kept = [
            event
            for event in timeline.events
            if event.kind == "call" or not (event.rpc == "Reset" or own_name.search(event.summary))
        ]
        message.total -= len(timeline.events) - len(kept)
        timeline.events = kept
        return timeline


def _noted(calls: Sequence[Call]) -> Iterator[journal_pb2.Occurrence]:
    """Yield the violations and warnings that the calls themselves show."""
    for call in calls:
        for name, _, text in (note.partition(": ") for note in (*call.notes, *call.warnings)):
            yield journal_pb2.Occurrence(
                name=name, sequence=call.sequence, rpc=call.rpc, detail=text
            )
