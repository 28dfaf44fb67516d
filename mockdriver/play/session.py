"""The state of a running story: its server, the CO's connections and the CO's volume records."""

from __future__ import annotations

import re
from collections import Counter
from collections.abc import Callable, Mapping
from contextvars import ContextVar
from typing import Any, Self

import grpc

from mockdriver.cloud import CallContext
from mockdriver.co.calling import DEADLINE_SECONDS, CallResult, Stub, failed
from mockdriver.co.csi_client import CsiClient
from mockdriver.co.volume_records import VolumeRecords
from mockdriver.message_text import quoted
from mockdriver.play.faults import StoryFaults
from mockdriver.play.names import Names
from mockdriver.play.outcome import Outcome
from mockdriver.play.own_calls import OwnCalls
from mockdriver.play.targets import MAX_CONCURRENT_CALLS, StoryTarget
from mockdriver.story.model import Step
from mockdriver.validation.errors import Diagnostic
from mockdriver.validation.id_fields import VOLUME

_DEADLINE_EXCEEDED = "DEADLINE_EXCEEDED"
_STORY_VOLUME = re.compile(r"story-volume-([0-9]{1,9})")
_STEP_NAME = ContextVar("step_name", default="")
"""The name of the background step that the current thread runs, or "" on the story's thread."""


class StorySession:
    """Connects a reference CO to a story's target server.

    From `__enter__` to `__exit__`, the story counts as active work (see `Runtime.working`). So does
    each background step, which runs on a separate thread. A virtual clock therefore skips ahead
    only when the story, its background steps and all of their calls are blocked. If it skipped
    between steps, a slow background attach would finish before the next one.
    """

    def __init__(self, target: StoryTarget, file: str = "scenario") -> None:
        self._file = file
        self.target = target
        self.runtime = target.runtime
        self.control = target.control
        self.records = VolumeRecords()
        self.names = Names(self.control)
        self.faults = StoryFaults(self.control, self.names)
        self.reported_nodes: set[str] = set()
        """The unknown nodes that the file's own warnings already name."""
        self.postponed: dict[str, Step] = {}
        """The step of each warning that applies only if its node never joins."""
        self.cloud_resets = 0
        self._marks: dict[str, int] = {}
        """Maps a step's name to the journal's latest sequence number at the end of that step."""
        self._last_volume_number = 0
        self._clients: dict[str | None, CsiClient] = {}
        self._background_steps: dict[str, _BackgroundStep] = {}
        self._own_calls: dict[str, OwnCalls] = {}
        self.unknown_names: dict[str, dict[str, bool]] = {}
        """The warnings about each background step's arguments, for its `collect` step to report."""
        self._in_flight = 0
        self._step_started = self.runtime.event()
        self._lock = self.runtime.lock()
        self._work = self.runtime.working()

    def __enter__(self) -> Self:
        self.target.__enter__()
        self._load_records()
        self._work.__enter__()
        return self

    def __exit__(self, *error: object) -> None:
        self._work.__exit__(None, None, None)
        for client in self._clients.values():
            client.close()
        self.target.__exit__(*error)

    # ------------------------------------------------------------------------ connections and names

    @property
    def controller(self) -> Any:
        """The CO's connection to the controller plugin. Raises MissingEndpoint."""
        if None not in self._clients:
            self._clients[None] = self.target.controller()
        return self._clients[None]

    def node(self, node_id: str) -> CsiClient:
        """Return the CO's connection to an instance's node plugin. Raises MissingEndpoint."""
        if node_id not in self._clients:
            self._clients[node_id] = self.target.node(node_id)
        return self._clients[node_id]

    def next_volume_name(self) -> str:
        self._last_volume_number += 1
        return f"story-volume-{self._last_volume_number}"

    def diagnostic(self, step: Step, text: str) -> Diagnostic:
        return Diagnostic(self._file, (step.line, step.column), step.path, text)

    def never_joined(self) -> list[Diagnostic]:
        due = self.control("check_faults").warnings if self.postponed else ()
        return [self.diagnostic(step, text) for text, step in self.postponed.items() if text in due]

    # ---------------------------------------------------------------------------------- named steps

    def mark(self, name: str) -> None:
        self._marks[name] = self._last_sequence()

    def sequence_after(self, name: str) -> int:
        return self._marks[name]

    def missing_evidence(self, name: str) -> str:
        """Explain why the calls since a named step are unknown, or return an empty string."""
        if self.control("count_calls", filter={"after": self._marks[name]}).cleared:
            return f"the calls after step {quoted(name)} are unknown: the journal was cleared"
        return ""

    def _last_sequence(self) -> int:
        return int(self.control("count_calls").last_sequence)

    # ------------------------------------------------------------------------------------ CSI calls

    def call(self, method: Stub, request: Any) -> CallResult:
        return self.call_all([(method, request)])[0]

    def call_all(self, calls: list[tuple[Stub, Any]]) -> list[CallResult]:
        """Make calls concurrently and return their results in the same order.

        The calls run in batches of at most `MAX_CONCURRENT_CALLS`.
        """
        results: list[CallResult] = []
        for first in range(0, len(calls), MAX_CONCURRENT_CALLS):
            results += self._call_batch(calls[first : first + MAX_CONCURRENT_CALLS])
        return results

    def _call_batch(self, calls: list[tuple[Stub, Any]]) -> list[CallResult]:
        for name, own_calls in list(self._own_calls.items()):
            own_calls.on_send((request for _, request in calls), is_own=name == _STEP_NAME.get())
        batch = _Batch(self, len(calls))
        futures = []
        for method, request in calls:
            future = method.future(request, timeout=DEADLINE_SECONDS)  # type: ignore[attr-defined]
            future.add_done_callback(batch.on_call_done)
            futures.append(future)
        self.runtime.wait(batch.all_done)
        results = [_call_result(future) for future in futures]
        timed_out = sum(result.code == _DEADLINE_EXCEEDED for result in results)
        if timed_out:
            self.target.wait_until_in_flight(self._in_flight - timed_out)
            self.adjust_in_flight(-timed_out)
            batch.end_work(timed_out)
        return results

    def adjust_in_flight(self, delta: int) -> None:
        """Adjust the number of the CO's calls that are in flight."""
        with self._lock:
            self._in_flight += delta
        self._step_started.set()

    def pause(self, seconds: float) -> None:
        """Sleep on the target's clock, for the backoff between retries."""
        CallContext(self.runtime).sleep_until(self.runtime.now() + seconds)

    # ----------------------------------------------------------------------------- background steps

    def start_background_step(self, name: str, run: Callable[[], Outcome]) -> None:
        """Start a step on a separate thread, and return once it has made a call or finished."""
        self._step_started.clear()
        self._own_calls[name] = OwnCalls(self.control, self._last_sequence())
        self._background_steps[name] = _BackgroundStep(self, run, name)
        self.runtime.wait(self._step_started)
        self.settle()

    def on_step_finished(self) -> None:
        """Unblock `start_background_step` if the step finished without making a call."""
        self._step_started.set()

    def collect(self, name: str) -> Outcome:
        """Wait for a background step and return its outcome."""
        return self._background_steps.pop(name).outcome()

    def collect_cloud_calls(self, name: str) -> Counter[str] | None:
        """Return a collected step's calls by cloud API, or None if they are unknown."""
        return self._own_calls.pop(name).cloud_calls()

    def settle(self) -> None:
        """Wait until background steps block or finish, so that the next step sees their effects."""
        if self._background_steps:
            self.target.settle(lambda: self._in_flight)

    # ---------------------------------------------------------------------------------- cloud state

    def cloud_calls(self) -> Mapping[str, int]:
        return {api.name: api.calls for api in self.control("list_apis").apis}

    def on_cloud_replaced(self, *, keeps_calls: bool) -> None:
        """Discard the names and records of the previous cloud, and load those of the new one."""
        self.names.on_cloud_replaced(self._last_sequence() if keeps_calls else None)
        self.cloud_resets += 1
        self._load_records()

    def _load_records(self) -> None:
        """Replace the CO's records with the volumes that are currently published."""
        self.records = VolumeRecords()
        for attachment in self.control("list_attachments").attachments:
            if not attachment.out_of_band and not attachment.boot:
                self.records.remember(attachment.instance, attachment.disk, published=True)
        if self.target.is_fresh:
            return
        # Continue the numbering of earlier stories. A reused name would return an existing volume.
        values = (value for disk in self.names.resources(VOLUME) for value in disk.tags.values())
        numbers = [int(match[1]) for value in values if (match := _STORY_VOLUME.fullmatch(value))]
        self._last_volume_number = max([self._last_volume_number, *numbers])


class _Batch:
    """A group of concurrent calls. Each counts as active work until its result arrives.

    A call that times out keeps counting until the driver's handler has noticed the timeout. The
    handler's wait has already subtracted the call from the runtime's count of active work (see
    `VirtualRuntime`). Subtracting it again before the handler wakes would make that count too low.
    """

    def __init__(self, session: StorySession, size: int) -> None:
        self.all_done = session.runtime.event()
        self._session = session
        self._remaining = size
        self._lock = session.runtime.lock()
        # Count all calls as active work before sending any. Otherwise, the virtual clock could
        # advance while later calls are still unsent.
        self._work_units = [session.runtime.working() for _ in range(size)]
        for work in self._work_units:
            work.__enter__()
        session.adjust_in_flight(size)

    def on_call_done(self, future: Any) -> None:
        """Handle a finished call. Runs on a gRPC thread."""
        timed_out = future.code().name == _DEADLINE_EXCEEDED
        if not timed_out:
            self._session.adjust_in_flight(-1)
        with self._lock:
            self._remaining -= 1
            is_last = self._remaining == 0
        if is_last:
            # Wake the story's thread while this call still counts as active work. In the other
            # order, nothing would be active for a moment, and the virtual clock could advance.
            self.all_done.set()
        if not timed_out:
            self.end_work(1)

    def end_work(self, calls: int) -> None:
        """Stop counting `calls` calls as active work."""
        for _ in range(calls):
            self._work_units.pop().__exit__(None, None, None)


class _BackgroundStep:
    """A step that runs on a separate thread."""

    def __init__(self, session: StorySession, run: Callable[[], Outcome], name: str) -> None:
        self._session = session
        self._run = run
        self._name = name
        self._done = session.runtime.event()
        self._result: Outcome | Exception | None = None
        # Count the work before the thread starts, or the clock could advance in between.
        self._work = session.runtime.working()
        self._work.__enter__()
        session.runtime.start(self._run_step, f"story-step-{name}")

    def outcome(self) -> Outcome:
        """Wait for the step and return its outcome, or raise its exception."""
        self._session.runtime.wait(self._done)
        if isinstance(self._result, Outcome):
            return self._result
        assert self._result is not None
        raise self._result

    def _run_step(self) -> None:
        _STEP_NAME.set(self._name)
        try:
            self._result = self._run()
        except Exception as error:
            self._result = error
        finally:
            self._done.set()
            self._session.on_step_finished()
            self._work.__exit__(None, None, None)


def _call_result(future: Any) -> CallResult:
    try:
        return CallResult("OK", future.result())
    except grpc.RpcError as error:
        return failed(error)
    except grpc.FutureCancelledError:
        return CallResult("CANCELLED", message="the story has ended")
