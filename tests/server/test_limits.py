"""Server behavior under thread exhaustion, descriptor exhaustion and idle connections."""

from __future__ import annotations

import resource
import socket
import threading
from collections import Counter
from contextlib import ExitStack
from pathlib import Path

import grpc
import pytest
from grpc_reflection.v1alpha.proto_reflection_descriptor_database import (
    ProtoReflectionDescriptorDatabase,
)

from csi_spec import csi_pb2
from mockdriver.client import ControlClient
from mockdriver.co.csi_client import CsiClient
from mockdriver.endpoint import EndpointError, grpc_target
from mockdriver.runtime import WallRuntime
from mockdriver.server import threads
from mockdriver.server.call_queue import CallQueue
from tests.conftest import Serve
from tests.dashboard.client import serve_dashboard
from tests.requests import begin_publish, is_ready, published_ids
from tests.server.health_checks import NOT_SERVING, check, health_client
from tests.server.in_process import make
from tests.server.thread_limits import HELD, ThreadLimitedRuntime
from tests.waiting import wait_until


def test_control_api_has_a_spare_thread_when_none_can_be_started(tmp_path):
    runtime = ThreadLimitedRuntime()
    server = make(HELD, runtime=runtime)
    server.listen(tmp_path / "s", "i-1")
    runtime.threads_left = 0
    previous_call = threading.Event()
    server.threads.control.submit(previous_call.wait)
    try:
        with ControlClient(tmp_path / "s") as control:
            assert control.cloud.GetCloud().attachments == 0
    finally:
        previous_call.set()
        server.stop(0)


def test_thread_exhaustion_rejects_calls_and_recovers(
    tmp_path: Path, caplog: pytest.LogCaptureFixture, monkeypatch: pytest.MonkeyPatch
) -> None:
    runtime = ThreadLimitedRuntime()
    server = make(HELD, runtime=runtime)
    server.listen(tmp_path / "s", "i-1")
    runtime.threads_left = 2
    with CsiClient(tmp_path / "s") as client, ControlClient(tmp_path / "s") as control:
        calls = [begin_publish(client, f"vol-{n}", "i-1") for n in range(10)]
        wait_until(lambda: sum(item.done() for item in calls) == 7, "seven calls to be rejected")
        assert {item.code().name for item in calls if item.done()} == {"UNAVAILABLE"}
        assert is_ready(client)
        assert control.cloud.GetCloud().attachments == 3

        runtime.threads_left = 1_000
        assert len(published_ids(client, "i-1")) == 3
        assert client.controller.ListVolumes(csi_pb2.ListVolumesRequest()).entries
        assert [item.getMessage() for item in caplog.records] == [
            "the csi thread pool is exhausted; rejecting calls",
            "the csi thread pool recovered after rejecting 7 calls",
        ]
        monkeypatch.setattr(threading.Thread, "start", fail_to_start)
        server.stop(3600)
        monkeypatch.undo()
        assert {item.code().name for item in calls} <= {"UNAVAILABLE", "CANCELLED"}


def test_startup_fails_with_too_few_threads() -> None:
    runtime = ThreadLimitedRuntime()
    threads.require_threads(runtime)
    runtime.threads_left = 20
    with pytest.raises(EndpointError, match="cannot start 32 threads"):
        threads.require_threads(runtime)


def fail_to_start(thread: threading.Thread) -> None:
    raise RuntimeError("can't start new thread")


def reflected_services(path: Path) -> list[str]:
    """Return the services that a socket lists through reflection."""
    with grpc.insecure_channel(grpc_target(path)) as channel:
        return list(ProtoReflectionDescriptorDatabase(channel).get_services())


def test_full_csi_queue_rejects_calls_without_affecting_other_services(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(threads, "CSI_THREADS", 2)
    monkeypatch.setattr(threads, "MAX_CALLS", 5)
    server = make(HELD)
    server.listen(tmp_path / "s", "i-1")
    with CsiClient(tmp_path / "s") as client:
        calls = [begin_publish(client, f"vol-{n}", "i-1") for n in range(10)]
        wait_until(lambda: sum(item.done() for item in calls) == 5, "five calls to be rejected")
        assert is_ready(client)
        with health_client(tmp_path / "s") as health:
            assert check(health) == NOT_SERVING
        assert "csi.v1.Node" in reflected_services(tmp_path / "s")

        def all_finished() -> bool:
            server.cloud.operator.release()
            return all(item.done() for item in calls)

        wait_until(all_finished, "all calls to finish")
        assert Counter(item.code().name for item in calls) == {"OK": 5, "UNAVAILABLE": 5}
    server.stop(0)


@pytest.mark.parametrize("preface", [b"", b"PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n\0\0\0\x04\0\0\0\0\0"])
def test_idle_connection_does_not_delay_shutdown(preface: bytes, serve: Serve) -> None:
    server = serve("--grace-seconds", "3600")
    with socket.socket(socket.AF_UNIX) as idle, server.connect() as client:
        idle.connect(str(server.path))
        idle.sendall(preface)
        assert is_ready(client)
        with ControlClient(server.path) as control:
            control.journal.WatchCalls()

            assert server.stop() == 0


def test_descriptor_exhaustion_keeps_connections_working_and_logs_once() -> None:
    with (
        serve_dashboard("--metrics", "127.0.0.1:0") as dashboard,
        dashboard.server.connect() as client,
    ):
        pid = dashboard.server.process.pid
        assert is_ready(client)
        limit = len([*Path(f"/proc/{pid}/fd").iterdir()]) + 5
        resource.prlimit(pid, resource.RLIMIT_NOFILE, (limit, limit))
        with ExitStack() as stack:
            for _ in range(30):
                stack.enter_context(socket.create_connection(("127.0.0.1", dashboard.port)))
            wait_until(
                lambda: "Too many open files" in dashboard.server.log(), "descriptors to run out"
            )

            for _ in range(100):
                assert is_ready(client)

        def is_served() -> bool:
            try:
                return dashboard.call("Cloud/GetCloud").status == 200
            except OSError:
                return False

        wait_until(is_served, "the dashboard to recover")
        assert dashboard.server.log().count("Too many open files") == 1


@pytest.mark.parametrize("kind", ["csi", "identity", "control", "health"])
def test_calls_beyond_the_thread_limit_are_queued(kind: str) -> None:
    pool = getattr(threads.ServerThreads(WallRuntime()), kind)
    release, done = threading.Event(), list[None]()

    def work() -> None:
        release.wait()
        done.append(None)

    for _ in range(1_500):
        assert pool.admits()
        pool.submit(work)
    release.set()
    pool.shutdown()
    assert len(done) == 1_500


@pytest.mark.parametrize("is_limited", [False, True])
def test_pool_releases_threads_after_a_burst(is_limited, monkeypatch):
    def alive():
        return sum(thread.name == "burst" for thread in threading.enumerate())

    release = threading.Event()
    with threads.ThreadPool(WallRuntime(), "burst", 200) as pool:
        if is_limited:
            # Without checks, only two calls run at once, so most threads never get one.
            monkeypatch.setattr(CallQueue, "check", lambda self: None)
            pool.start_thread()
            pool.limit_concurrency(2)
        for _ in range(200):
            pool.submit(release.wait)
        peak = alive()
        release.set()
        assert peak == 200
        wait_until(lambda: alive() == threads.MAX_IDLE_THREADS, "surplus threads to exit")
    assert alive() == 0
