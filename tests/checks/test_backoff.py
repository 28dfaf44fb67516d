"""`no-backoff` passes every kind of backoff and finds every loop, on simulated time.

A policy takes a random number generator and yields the pause before each retry, in seconds.
"""

import heapq
from itertools import chain, count, islice, repeat
from random import Random

import pytest

from csi_spec import csi_pb2
from mockdriver.checks.optional.backoff import Backoff
from mockdriver.checks.optional.pauses import Pauses
from mockdriver.checks.steps import Call
from mockdriver.runtime import VirtualRuntime
from tests.driver.model_orchestrator import Client
from tests.driver.small_driver import assert_ok
from tests.seeds import seed_batches

OUTAGE_SECONDS = 30
LOOKUP = "ControllerGetNodeInfo"


def exponential(first, cap, factor=2):
    return lambda random: (min(cap, first * factor ** min(n, 200)) for n in count())


def jittered(policy, low, high):
    return lambda random: (seconds * random.uniform(low, high) for seconds in policy(random))


def decorrelated(first, cap):
    def pauses(random):
        seconds = first
        while True:
            seconds = min(cap, random.uniform(first, 3 * seconds))
            yield seconds

    return pauses


def with_immediate_repeats(policy, probability):
    def pauses(random):
        for seconds in policy(random):
            while random.random() < probability:
                yield 0
            yield seconds

    return pauses


def work_queue(first, cap):
    """Model csi-resizer 2.3.1, which adds a claim to client-go's work queue in two ways.

    A failure queues it with exponential backoff. The resizer's own status updates also queue it,
    at once, and the queue then keeps the earlier of the two scheduled retries.
    """

    def pauses(random):
        pending = None
        for number, seconds in enumerate(exponential(first, cap)(random)):
            pending = seconds if pending is None else min(pending, seconds)
            if number < 3 and random.random() < 0.5:
                yield random.uniform(0, 0.02)
            else:
                yield pending
                pending = None

    return pauses


def fixed(seconds):
    return lambda random: repeat(seconds)


def then(first, retries, second):
    return lambda random: chain(islice(first(random), retries), second(random))


def on_a_busy_machine(policy):
    return lambda random: (
        seconds + (random.expovariate(50) if random.random() < 0.2 else 0)
        for seconds in policy(random)
    )


CLIENT_GO = exponential(0.005, 1000)
"""client-go's default rate limiter. Its token bucket delays only the retries after the 100th."""

FULL_JITTER = {cap: jittered(exponential(0.1, cap), 0, 1) for cap in (1, 2, 5)}

BACKOFFS = {
    **{f"full jitter up to {cap} s": policy for cap, policy in FULL_JITTER.items()},
    "client-go": CLIENT_GO,
    "client-go from 1 ms": exponential(0.001, 1000),
    "csi-resizer with --retry-interval-max=2s": work_queue(1, 2),
    "csi-resizer from 50 ms to 1 s": work_queue(0.05, 1),
    "equal jitter": jittered(exponential(0.1, 1), 0.5, 1),
    "decorrelated jitter": decorrelated(0.1, 2),
    "gRPC connection backoff": jittered(exponential(1, 120, 1.6), 0.8, 1.2),
    "gRPC retry policy": jittered(exponential(0.1, 1, 1.3), 0.8, 1.2),
    "low cap": exponential(0.05, 0.2),
    "slow growth": exponential(0.1, 5, 1.1),
    "immediate repeats": with_immediate_repeats(FULL_JITTER[1], 0.1),
    "three quick retries first": then(fixed(0), 3, CLIENT_GO),
    "busy machine": on_a_busy_machine(CLIENT_GO),
}

LOOPS = {
    "no pause": fixed(0),
    "100 ms": fixed(0.1),
    "400 ms": fixed(0.4),
    "100 ms with jitter": jittered(fixed(0.1), 0.8, 1.2),
    "no pause on a busy machine": on_a_busy_machine(fixed(0)),
    "100 ms on a busy machine": on_a_busy_machine(fixed(0.1)),
    "100 ms after an immediate retry": then(fixed(0), 1, fixed(0.1)),
    "no pause after a backoff": then(FULL_JITTER[2], 10, fixed(0)),
    "100 ms after a backoff": then(CLIENT_GO, 10, fixed(0.1)),
    "100 ms after jitter": then(FULL_JITTER[2], 15, fixed(0.1)),
    "no pause before a backoff": then(fixed(0), 25, CLIENT_GO),
    "100 ms before a backoff": then(fixed(0.1), 25, FULL_JITTER[2]),
    "a burst every second": lambda random: chain.from_iterable(repeat([0, 0, 0, 0, 1])),
}


class Outage:
    """Feeds simulated calls to the check. It also serves as the check's journal."""

    capacity, cleared_through = 10_000, 0

    def __init__(self):
        self.sequence, self.findings, self.runtime = 0, [], VirtualRuntime()
        self.check = Backoff(self.runtime, self, self.findings.append)

    def start(self, node, rpc=LOOKUP, **fields):
        self.sequence += 1
        request = getattr(csi_pb2, f"{rpc}Request")(node_id=node, **fields)
        call = Call(rpc, request, node, self.sequence)
        if rpc in self.check.followed_rpcs:
            self.check.start(call)
        return call

    def end(self, call, code):
        if code != "OK":
            self.check.fail(call, RuntimeError(), code)
        elif call.rpc in self.check.followed_rpcs:
            self.check.succeed(call)

    def run(self, policy, seed, *, workers=1, response_seconds=0.0005, between=None):
        """Return whether workers that look up the same node during an outage are reported."""
        random, began = Random(seed), self.runtime.now()
        pauses = [policy(random) for _ in range(workers)]
        events = [(began + 0.001 * worker, worker, None) for worker in range(workers)]
        while events and not self.findings:
            seconds, worker, call = heapq.heappop(events)
            self.runtime.advance(max(0, seconds - self.runtime.now()))
            if between:
                between(self)
            if call is None:
                heapq.heappush(events, (seconds + response_seconds, worker, self.start("n1")))
            elif seconds - began < OUTAGE_SECONDS:
                self.end(call, "UNAVAILABLE")
                heapq.heappush(events, (seconds + next(pauses[worker]), worker, None))
            else:
                self.end(call, "OK")
        return bool(self.findings or self.check.suspicions())


@pytest.mark.parametrize("seeds", seed_batches(1000, sample=20))
@pytest.mark.parametrize("name", BACKOFFS)
def test_backoff_is_never_reported(name, seeds):
    assert [seed for seed in seeds if Outage().run(BACKOFFS[name], seed)] == []


@pytest.mark.parametrize("seeds", seed_batches(200, sample=3))
@pytest.mark.parametrize(
    "options", [{"response_seconds": 0.2}, {"workers": 4}, {"workers": 8}], ids=str
)
def test_backoff_with_slow_responses_or_several_workers_is_never_reported(options, seeds):
    names = ("full jitter up to 2 s", "client-go", "equal jitter", "gRPC connection backoff")
    runs = [(name, seed) for name in names for seed in seeds]

    assert [run for run in runs if Outage().run(BACKOFFS[run[0]], run[1], **options)] == []


@pytest.mark.parametrize("seeds", seed_batches(200, sample=5))
@pytest.mark.parametrize("response_seconds", [0.0005, 0.05])
@pytest.mark.parametrize("name", LOOPS)
def test_loop_is_always_reported(name, response_seconds, seeds):
    options = {"response_seconds": response_seconds}

    assert [seed for seed in seeds if not Outage().run(LOOPS[name], seed, **options)] == []


@pytest.mark.parametrize("seeds", seed_batches(30, sample=1))
def test_calls_about_other_nodes_never_change_the_verdict(seeds):
    for seed in seeds:
        random = Random(seed)

        def other_call(outage, random=random):
            rpc = random.choice([LOOKUP, "ControllerPublishVolume", "ControllerUnpublishVolume"])
            code = random.choice(["OK", "UNAVAILABLE", "RESOURCE_EXHAUSTED"])
            outage.end(outage.start(f"other-{outage.sequence}", rpc), code)

        policies = BACKOFFS | LOOPS
        found = {
            name for name in policies if Outage().run(policies[name], seed, between=other_call)
        }
        assert found == set(LOOPS)


def test_thousands_of_other_failing_requests_do_not_hide_a_loop():
    outage = Outage()
    for _ in range(4):
        outage.end(outage.start("n1"), "UNAVAILABLE")
        for _ in range(1_100):
            outage.end(outage.start(f"other-{outage.sequence}"), "NOT_FOUND")

    assert len(outage.check.suspicions()) == 1


def summarize(seconds):
    pauses = Pauses()
    for item in seconds:
        pauses.add(item)
    return pauses


@pytest.mark.parametrize(
    ("loop", "no_loop"),
    [
        ([0.0039] * 3, [0.004] * 3),
        ([0.49] * 10, [0.5] * 10),
        ([1, 2] + [0] * 10, [1, 2] + [0] * 9),
        ([0, 0, 0, 1, 0, 0, 0], [0, 0, 0, 1, 0, 0]),
        ([0.1] * 8 + [0.2] * 2, [0.1] * 7 + [0.2] * 3),
        ([0.1] * 19 + [0.07], [0.1] * 18 + [0.07]),
        ([1, 2, 0.095] + [0.1] * 9, [1, 2, 0.085] + [0.1] * 9),
        ([0.1] * 3 + [0.01] + [0.1] * 10, [0.1] * 2 + [0.01] + [0.1] * 10),
    ],
    ids=["immediate", "slow", "run", "bursts", "outliers", "late jitter", "after backoff", "cap"],
)
def test_thresholds_of_a_loop(loop, no_loop):
    assert summarize(loop).is_loop()
    assert not summarize(no_loop).is_loop()


@pytest.mark.parametrize("seconds", [0, 0.1])
def test_warning_becomes_final_at_the_twentieth_retry(seconds):
    assert not summarize([seconds] * 19).is_long_loop()
    assert summarize([seconds] * 20).is_long_loop()


def failed_lookups(times):
    outage = Outage()
    for _ in range(times):
        outage.end(outage.start("n1"), "UNAVAILABLE")
    return outage


def test_pause_ends_when_the_first_of_several_retries_begins():
    outage = failed_lookups(3)
    first = outage.start("n1")
    outage.runtime.advance(0.1)
    outage.start("n1")
    outage.end(first, "UNAVAILABLE")

    assert outage.check.suspicions()


def test_call_that_arrived_before_the_failure_ends_no_pause():
    outage = failed_lookups(2)
    failing, queued = outage.start("n1"), outage.start("n1")
    outage.end(failing, "UNAVAILABLE")
    outage.check.start(queued)
    outage.runtime.advance(0.1)
    outage.end(outage.start("n1"), "UNAVAILABLE")

    assert not outage.check.suspicions()


def test_late_success_of_an_overlapping_call_is_no_backoff():
    outage = failed_lookups(3)
    failing, slow = outage.start("n1"), outage.start("n1")
    outage.end(failing, "UNAVAILABLE")
    outage.runtime.advance(0.1)
    outage.end(slow, "OK")

    assert outage.findings


def test_loop_is_reported_while_the_clock_is_stopped(monkeypatch):
    real_time = VirtualRuntime()
    real_time.advance(60)
    monkeypatch.setattr("mockdriver.checks.optional.backoff.WallRuntime", lambda: real_time)
    monkeypatch.setattr(VirtualRuntime, "clock_is_stopped", lambda _: True)

    assert failed_lookups(4).check.suspicions()


# Through the driver


@pytest.fixture
def co(tmp_path):
    return Client(tmp_path)


def look_up(co, pauses):
    for seconds in pauses:
        co.state.runtime.advance(seconds)
        result = co.send(LOOKUP, node_id="n1")
    return result


def times_reported(co):
    return co.verdict(enable=["no-backoff"]).reported_warnings.get("no-backoff", 0)


def test_short_burst_is_reported_until_the_retries_slow_down(co):
    co.inject(LOOKUP, times=100, code="UNAVAILABLE")
    look_up(co, [0] * 4)
    assert times_reported(co) == 1

    look_up(co, [0.1, 0.2])
    assert times_reported(co) == 0


@pytest.mark.parametrize(("last_pause", "expected"), [(0, 1), (0.1, 0), (5, 1)])
def test_pause_before_the_success_counts_unless_the_co_had_given_up(co, last_pause, expected):
    co.inject(LOOKUP, times=4, code="UNAVAILABLE")

    assert_ok(look_up(co, [0, 0, 0, 0, last_pause]))

    assert times_reported(co) == expected


def test_time_that_the_driver_takes_to_respond_is_no_pause(co):
    co.inject(LOOKUP, times=100, code="UNAVAILABLE", delay="200ms")

    look_up(co, [0] * 4)

    assert times_reported(co) == 1


def test_loop_that_continues_after_a_clear_or_precedes_a_reset_is_reported(co):
    co.inject(LOOKUP, times=100, code="UNAVAILABLE")
    look_up(co, [0] * 5)
    co.control("Journal.ClearCalls")
    look_up(co, [0])
    co.control("State.Reset", parts=["cloud"])

    assert times_reported(co) == 1


def test_successful_lookup_uses_up_the_excuse_of_resource_exhausted(co):
    co.inject("ControllerPublishVolume", times=5, code="RESOURCE_EXHAUSTED")
    for _ in range(5):
        co.step("ControllerPublishVolume", co.volume_of(co.provision()))
        assert_ok(look_up(co, [0]))
    co.inject(LOOKUP, times=4, code="UNAVAILABLE")

    look_up(co, [0] * 4)

    assert times_reported(co) == 1
