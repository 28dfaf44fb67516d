"""A story being played: a server, the CO's connections to it, and the CO's memory."""

from __future__ import annotations

import re
from collections.abc import Callable, Iterator, Mapping
from typing import Any, Self

import grpc

from mockdriver.client import ControlError
from mockdriver.cloud import CallContext
from mockdriver.co.calling import DEADLINE_SECONDS, CallResult, Stub, failed
from mockdriver.co.csi_client import CsiClient
from mockdriver.co.volume_records import VolumeRecords
from mockdriver.play.outcome import Outcome
from mockdriver.play.targets import AT_ONCE, StoryTarget

_TOO_LATE = "DEADLINE_EXCEEDED"
_STORY_VOLUME = re.compile(r"story-volume-([0-9]{1,9})")


class StorySession:
    """A target, and a CO that knows what is published there.

    The story is a piece of work for the target's clock, from `__enter__` to `__exit__`: a virtual
    clock moves only while a step waits for the answers of calls that all wait for it. A step that
    is left under way is another piece of work, on a thread of its own.
    """

    def __init__(self, target: StoryTarget) -> None:
        self.target = target
        self.runtime = target.runtime
        self.ask = target.ask
        self.records = VolumeRecords()
        self.volume_ids: dict[str, str] = {}
        """What the story's volumes and snapshots are called in the cloud, by their CSI names."""
        self.times_started_over = 0
        self._volumes_made = 0
        self._clients: dict[str | None, CsiClient] = {}
        self._under_way: dict[str, _UnderWay] = {}
        self._in_flight = 0
        self._begun = self.runtime.event()
        self._lock = self.runtime.lock()
        self._work = self.runtime.working()

    def __enter__(self) -> Self:
        self.target.__enter__()
        self.remember_what_is_there()
        self._work.__enter__()
        return self

    def __exit__(self, *error: object) -> None:
        self._work.__exit__(None, None, None)
        for client in self._clients.values():
            client.close()
        self.target.__exit__(*error)

    # ------------------------------------------------------------------------ connections, names

    @property
    def controller(self) -> Any:
        """The CO's connection to the controller; raises NotServed."""
        if None not in self._clients:
            self._clients[None] = self.target.controller()
        return self._clients[None]

    def node(self, node_id: str) -> CsiClient:
        """Return the CO's connection to the node plugin on an instance; raises NotServed."""
        if node_id not in self._clients:
            self._clients[node_id] = self.target.node(node_id)
        return self._clients[node_id]

    def fresh_volume_name(self) -> str:
        self._volumes_made += 1
        return f"story-volume-{self._volumes_made}"

    def volume_id(self, name: str) -> str:
        """Return the id that a story means: a disk's, or that of a volume made under this name."""
        if name in self.volume_ids:
            try:
                self.ask("get_disk", id=name)
            except ControlError:
                return self.volume_ids[name]
        return name

    # ---------------------------------------------------------------------------- calls, waiting

    def call(self, method: Stub, request: Any) -> CallResult:
        return self.call_all([(method, request)])[0]

    def call_all(self, calls: list[tuple[Stub, Any]]) -> list[CallResult]:
        """Make calls all at once and wait for all answers, in the order of the calls.

        Of more than `AT_ONCE` calls so many are made at once, and then the next.
        """
        answers: list[CallResult] = []
        for first in range(0, len(calls), AT_ONCE):
            answers += self._at_once(calls[first : first + AT_ONCE])
        return answers

    def _at_once(self, calls: list[tuple[Stub, Any]]) -> list[CallResult]:
        batch = _Batch(self, len(calls))
        futures = []
        for method, request in calls:
            future = method.future(request, timeout=DEADLINE_SECONDS)  # type: ignore[attr-defined]
            future.add_done_callback(batch.ended)
            futures.append(future)
        self.runtime.wait(batch.all_ended)
        answers = [_answer(future) for future in futures]
        given_up = sum(answer.code == _TOO_LATE for answer in answers)
        if given_up:
            self.target.wait_until_in_flight(self._in_flight - given_up)
            self.count_in_flight(-given_up)
            batch.end_work(given_up)
        return answers

    def count_in_flight(self, more: int) -> None:
        """Note that so many more of the CO's calls are in flight."""
        with self._lock:
            self._in_flight += more
        self._begun.set()

    def pause(self, seconds: float) -> None:
        """Let time pass, as a CO does between two tries."""
        CallContext(self.runtime).sleep_until(self.runtime.now() + seconds)

    # --------------------------------------------------------------------- steps left under way

    def begin(self, name: str, run: Callable[[], Outcome]) -> None:
        """Carry a step out on a thread of its own, and go on."""
        self._begun.clear()
        self._under_way[name] = _UnderWay(self, run, name)
        self.runtime.wait(self._begun)
        self.settle()

    def has_ended(self) -> None:
        """Let `begin` go on, if the step has made no call by now."""
        self._begun.set()

    def collect(self, name: str) -> Outcome:
        """Wait for a step that was left under way; return what it came to."""
        return self._under_way.pop(name).outcome()

    def settle(self) -> None:
        """Let what is under way go as far as it can, so that the next step finds it there."""
        if self._under_way:
            self.target.settle(lambda: self._in_flight)

    # --------------------------------------------------------------------------- the CO's memory

    def cloud_calls(self) -> Mapping[str, int]:
        return {api.name: api.calls for api in self.ask("list_apis").apis}

    def start_over(self) -> None:
        """Know that another cloud has taken the place of the one that was there."""
        self.volume_ids.clear()
        self.times_started_over += 1
        self.remember_what_is_there()

    def remember_what_is_there(self) -> None:
        """Let the CO know what is published now, and nothing else."""
        self.records = VolumeRecords()
        for attachment in self.ask("list_attachments").attachments:
            if not attachment.out_of_band and not attachment.boot:
                self.records.remember(attachment.instance, attachment.disk, published=True)
        if self.target.is_fresh:
            return
        # The names of new volumes go on where an earlier story ended: an old name is an old volume.
        texts = (text for disk in self.disks() for text in disk.tags.values())
        numbers = [int(found[1]) for text in texts if (found := _STORY_VOLUME.fullmatch(text))]
        self._volumes_made = max([self._volumes_made, *numbers])

    def disks(self, pattern: str = "") -> Iterator[Any]:
        page = self.ask("list_disks", id=pattern)
        yield from page.disks
        while page.next_page_token:
            page = self.ask("list_disks", id=pattern, page_token=page.next_page_token)
            yield from page.disks


class _Batch:
    """Calls that are made at once, each a piece of work until its answer is there.

    A call that the CO gives up stays one until the driver has noticed: that handed a piece of work
    back when it began to wait, and takes it again when it wakes up.
    """

    def __init__(self, session: StorySession, size: int) -> None:
        self.all_ended = session.runtime.event()
        self._session = session
        self._left = size
        self._lock = session.runtime.lock()
        # All are counted before the first one goes out, so that the clock waits for the last one.
        self._works = [session.runtime.working() for _ in range(size)]
        for work in self._works:
            work.__enter__()
        session.count_in_flight(size)

    def ended(self, future: Any) -> None:
        """Note that a call has ended, on a thread of gRPC's."""
        given_up = future.code().name == _TOO_LATE
        if not given_up:
            self._session.count_in_flight(-1)
        with self._lock:
            self._left -= 1
            is_last = self._left == 0
        if is_last:
            # The story works again before its last call does so no more.
            self.all_ended.set()
        if not given_up:
            self.end_work(1)

    def end_work(self, calls: int) -> None:
        """Count so many calls as work no longer."""
        for _ in range(calls):
            self._works.pop().__exit__(None, None, None)


class _UnderWay:
    """A step on a thread of its own."""

    def __init__(self, session: StorySession, run: Callable[[], Outcome], name: str) -> None:
        self._session = session
        self._run = run
        self._ended = session.runtime.event()
        self._end: Outcome | Exception | None = None
        # Counted before the thread starts: else the clock could move in between.
        self._work = session.runtime.working()
        self._work.__enter__()
        session.runtime.start(self._carry_out, f"story-step-{name}")

    def outcome(self) -> Outcome:
        """Wait for its end; return what it came to, or raise what it failed with."""
        self._session.runtime.wait(self._ended)
        if isinstance(self._end, Outcome):
            return self._end
        assert self._end is not None
        raise self._end

    def _carry_out(self) -> None:
        try:
            self._end = self._run()
        except Exception as error:
            self._end = error
        finally:
            self._ended.set()
            self._session.has_ended()
            self._work.__exit__(None, None, None)


def _answer(future: Any) -> CallResult:
    try:
        return CallResult("OK", future.result())
    except grpc.RpcError as error:
        return failed(error)
    except grpc.FutureCancelledError:
        return CallResult("CANCELLED", message="the story has ended")
