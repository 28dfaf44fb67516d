"""A CSI pool runs few calls at once, and a blocked call never stalls the others."""

import threading
from contextlib import ExitStack

import grpc
import pytest

from mockdriver.client import ControlClient
from mockdriver.endpoint import grpc_target
from mockdriver.runtime import WallRuntime
from mockdriver.server import threads
from mockdriver.server.call_queue import CallQueue
from tests.requests import begin_publish, published_ids
from tests.server.thread_limits import HELD, ThreadLimitedRuntime
from tests.waiting import wait_until


def queue_of(calls):
    queue = CallQueue(2)
    queue.queued.extend(range(1, calls + 1))
    return queue


def start(queue, threads=1_000):
    return list(iter(lambda: queue.start_next(threads), None))


def test_calls_start_in_order_as_others_finish():
    queue = queue_of(5)
    assert start(queue) == [1, 2]
    queue.finish(2)
    assert start(queue) == [3]
    assert len(queue) == 4


def test_blocked_call_makes_room_until_it_finishes():
    queue = queue_of(9)
    start(queue)
    queue.block(1)
    assert start(queue) == [3, 4]
    queue.finish(1)
    queue.finish(2)
    assert start(queue) == []


def test_call_is_blocked_once_two_checks_have_seen_it():
    queue = queue_of(9)
    start(queue)
    queue.check()
    assert start(queue) == []
    queue.finish(2)
    assert start(queue) == [3]
    queue.check()
    assert start(queue) == [4, 5]


def test_few_checks_start_a_large_number_of_blocking_calls():
    queue = queue_of(1_200)
    started = start(queue)
    for _ in range(16):
        queue.check()
        started += start(queue)
    assert started == list(range(1, 1_001))


@pytest.fixture
def no_checks(monkeypatch):
    monkeypatch.setattr(CallQueue, "check", lambda self: None)


def limited_pool(runtime):
    pool = threads.ThreadPool(runtime, "limited", 100)
    pool.start_thread()
    pool.limit_concurrency(2)
    return pool


def assert_all_calls_start(pool, wait, release):
    started = []
    with pool:
        try:
            for number in range(50):
                pool.submit(lambda number=number: (started.append(number), wait()))
            wait_until(lambda: len(started) == 50, "all calls to start")
        finally:
            release()
    assert pool.calls == 0


def test_waiting_in_the_runtime_starts_other_calls_without_a_check(no_checks):
    runtime = WallRuntime()
    event = runtime.event()
    assert_all_calls_start(limited_pool(runtime), lambda: runtime.wait(event), event.set)


def test_blocking_outside_the_runtime_starts_other_calls_while_the_clock_is_stopped():
    runtime, event = WallRuntime(), threading.Event()
    runtime.stop_clock()
    assert_all_calls_start(limited_pool(runtime), event.wait, event.set)


def test_pool_without_a_watcher_thread_runs_all_calls_at_once():
    runtime, event = ThreadLimitedRuntime(), threading.Event()
    runtime.threads_left = 1
    pool = limited_pool(runtime)
    runtime.threads_left = 100
    assert_all_calls_start(pool, event.wait, event.set)


def test_shutdown_runs_queued_calls_and_ends_the_watcher(no_checks):
    barrier = threading.Barrier(10)
    with limited_pool(WallRuntime()) as pool:
        for _ in range(10):
            pool.submit(barrier.wait, 30)
        assert barrier.n_waiting <= 2
    assert not barrier.broken
    wait_until(
        lambda: not any(thread.name.startswith("limited") for thread in threading.enumerate()),
        "the pool's threads to exit",
    )


def test_failing_call_is_logged_and_frees_its_thread(caplog):
    results = []
    with threads.ThreadPool(WallRuntime(), "single", 1) as pool:
        pool.submit(int, "x")
        pool.submit(results.append, "next")
    assert results == ["next"]
    assert caplog.messages == ["a call in the single thread pool failed"]


def test_server_responds_while_calls_are_held_or_lack_their_request(serve, tmp_path):
    (tmp_path / "held.yaml").write_text(HELD)
    server = serve("--scenario", str(tmp_path / "held.yaml"))
    never = threading.Event()
    with (
        server.connect() as client,
        ControlClient(server.path) as control,
        grpc.insecure_channel(grpc_target(server.path)) as channel,
        ExitStack() as stack,
    ):
        stack.callback(never.set)
        silent = [
            channel.stream_unary(f"/csi.v1.Controller/{rpc}").future(iter(never.wait, True))
            for rpc in ("ControllerPublishVolume", "ControllerGetNodeInfo")
            for _ in range(20)
        ]
        held = [begin_publish(client, f"vol-{n}", "i-1") for n in range(10)]
        wait_until(lambda: control.cloud.GetCloud().attachments == 10, "ten held attaches")

        assert len(published_ids(client, "i-1")) == 10
        assert not any(call.done() for call in silent + held)
