"""Disruptions of a busy server: overload, misbehaving peers, resource exhaustion and shutdown."""

from __future__ import annotations

import resource
import socket
import time
from collections.abc import Callable, Iterator
from contextlib import ExitStack, contextmanager
from pathlib import Path
from random import Random
from signal import SIGHUP, SIGINT, SIGKILL, SIGTERM
from typing import Any
from urllib.parse import urlsplit
from urllib.request import urlopen

import grpc

from csi_spec import csi_pb2
from mockdriver.client import CallFailed, Calls
from mockdriver.control.v1 import cloud_pb2, journal_pb2, journal_pb2_grpc
from soak.process import LIMIT_SECONDS, NODES, Server, Violation
from soak.traffic import BUG_CODES, CAPABILITY

MIB = 1024 * 1024

Attack = Callable[[Server, Random, float], Any]
"""Disrupts a server. The float scales the load, and 1 is full strength.

An attack that stops the server returns the shutdown time in seconds.
"""


def many_lookups(server: Server, random: Random, size: float) -> None:
    """Send thousands of concurrent lookups. All of them must succeed."""
    get_node_info = server.csi.controller.ControllerGetNodeInfo.within(3 * LIMIT_SECONDS)
    lookups = [get_node_info.begin(node_id=random.choice(NODES)) for _ in range(int(5_000 * size))]
    server.require_responsive()
    try:
        for lookup in lookups:
            lookup.result()
    except CallFailed as error:
        raise Violation(f"one of {len(lookups)} concurrent lookups failed: {error}") from None


def many_publishes_that_wait(server: Server, random: Random, size: float) -> None:
    """Block more publishes on the cloud than there are threads. Other RPCs must still work."""
    with _blocked_publishes(server, int(1_200 * size)) as arrived:
        arrived.wait(int(900 * size), timeout_seconds=LIMIT_SECONDS, arrived=True)
        server.require_responsive()


def many_watchers(server: Server, random: Random, size: float) -> None:
    """Open more WatchCalls streams than the control API has threads."""
    watch = journal_pb2_grpc.JournalStub(server.control.channel).WatchCalls
    streams = [
        watch(journal_pb2.WatchCallsRequest(), timeout=3 * LIMIT_SECONDS)
        for _ in range(int(250 * size))
    ]
    for call in streams[: int(200 * size)]:
        call.initial_metadata()
    server.require_responsive()
    for call in streams:
        call.cancel()


def malformed_messages(server: Server, random: Random, size: float) -> None:
    """Send random bytes as RPC requests, and directly to the server's CSI and HTTP sockets."""
    services = csi_pb2.DESCRIPTOR.services_by_name.values()
    paths = [
        f"/{service.full_name}/{rpc}" for service in services for rpc in service.methods_by_name
    ]
    paths += [f"/mockdriver.control.v1.{rpc}" for rpc in ("Cloud/Attach", "State/LoadScenario")]
    for path in random.choices(paths, k=int(300 * size)):
        code = _send(server, path, random.randbytes(random.randrange(1, 100)))
        if code in (*BUG_CODES, "DEADLINE_EXCEEDED", "UNAVAILABLE"):
            raise Violation(f"{path} returned {code} for a malformed request")
    with _connections(server, 5) as peers:
        for peer in peers:
            peer.sendall(random.choice([b"", b"GET / HTTP/1.1\r\n"]) + random.randbytes(1_000))


def large_requests(server: Server, random: Random, size: float) -> None:
    """Send oversized requests. The server must not retain them in memory."""
    before, count = server.usage().memory_mib, int(60 * size)
    body = csi_pb2.ControllerGetVolumeRequest(volume_id="x" * 10 * MIB).SerializeToString()
    for _ in range(count):
        _send(server, "/csi.v1.Controller/ControllerGetVolume", body)
    growth_mib = server.usage().memory_mib - before
    if growth_mib > 150:
        raise Violation(f"{count} rejected requests of 10 MiB retained {growth_mib} MiB")


def idle_connections(server: Server, random: Random, size: float) -> None:
    """Open connections to the server's CSI and HTTP sockets, and send nothing."""
    with _connections(server, int(100 * size)):
        server.require_responsive()


def out_of_descriptors(server: Server, random: Random, size: float) -> None:
    """Exhaust the file descriptors. Open connections must keep working."""
    pid, resource_id = server.process.pid, resource.RLIMIT_NOFILE
    before = resource.prlimit(pid, resource_id)
    resource.prlimit(pid, resource_id, (server.usage().descriptors + 5, before[1]))
    try:
        with _connections(server, 10):
            server.require_responsive()
    finally:
        resource.prlimit(pid, resource_id, before)
    _require_new_connection(server)


def nobody_reads_the_log(server: Server, random: Random, size: float) -> None:
    """Stop reading the server's stderr during a burst of lookups."""
    server.reading_log.clear()
    many_lookups(server, random, size)
    server.reading_log.set()


def the_driver_restarts(server: Server, random: Random, size: float) -> None:
    """Restart the driver, keeping the cloud's state."""
    for _ in range(3):
        server.control.state.RestartDriver()
        time.sleep(random.random())


def sigterm(server: Server, random: Random, size: float) -> float:
    """Stop a busy server that has open watch streams and idle connections."""
    dashboard_stream = urlopen(
        f"{server.urls[0]}api/mockdriver.control.v1.Journal/WatchCalls", timeout=LIMIT_SECONDS
    )
    with _connections(server, 5), server.control.journal.WatchCalls(), dashboard_stream:
        time.sleep(random.random())
        return server.stop(random.choice([SIGTERM, SIGINT, SIGHUP]))


def sigterm_twice(server: Server, random: Random, size: float) -> float:
    """Send SIGTERM while a call is blocked, and repeat it to force the exit."""
    with _blocked_publishes(server, 1) as arrived:
        arrived.wait(timeout_seconds=LIMIT_SECONDS, arrived=True)
        return server.stop(SIGTERM, 128 + SIGTERM, repeat=True)


def sigterm_while_nobody_reads(server: Server, random: Random, size: float) -> float:
    """Stop the server while its stderr pipe is full."""
    server.reading_log.clear()
    many_lookups(server, random, size)
    return server.stop(SIGTERM)


def out_of_threads(server: Server, random: Random, size: float) -> float:
    """Temporarily limit the server's address space, so that only a few more thread stacks fit."""
    pid, resource_id = server.process.pid, resource.RLIMIT_AS
    before, stack = resource.prlimit(pid, resource_id), 8 * MIB + resource.getpagesize()
    pages = int(Path(f"/proc/{pid}/statm").read_text().split()[0])
    limit = pages * resource.getpagesize() + 6 * stack - 1
    resource.prlimit(pid, resource_id, (limit, before[1]))
    with _blocked_publishes(server, 100):
        time.sleep(1)
        resource.prlimit(pid, resource_id, before)
    server.require_responsive()
    _require_new_connection(server)
    return server.stop(SIGTERM)


def kill(server: Server, random: Random, size: float) -> float:
    """Send SIGKILL, which leaves the socket file behind."""
    return server.stop(SIGKILL, -SIGKILL)


def many_kills(server: Server, random: Random, size: float) -> float:
    """Kill the server repeatedly at random times. Each new process restores the saved state."""
    seconds = 0.0
    for _ in range(int(60 * size)):
        time.sleep(random.random() / 4)
        seconds = max(seconds, server.stop(SIGKILL, -SIGKILL))
        server.start()

    def is_reachable() -> bool:  # gRPC channels back off before they reconnect
        try:
            server.control.clock.GetClock()
            server.csi.identity.Probe()
        except CallFailed:
            return False
        return True

    server.wait_until(is_reachable, "clients could not reconnect")
    return seconds


@contextmanager
def _blocked_publishes(server: Server, count: int) -> Iterator[Calls]:
    """Start publishes that stay blocked in the cloud, and yield a journal query that finds them."""
    server.control.cloud.SetQuota(api="attach", quota=cloud_pb2.Quota(delay="1h"))
    publish = server.csi.controller.ControllerPublishVolume.within(5 * LIMIT_SECONDS)
    calls = [
        publish.begin(volume_id=f"waits-{number}", node_id=NODES[0], volume_capability=CAPABILITY)
        for number in range(count)
    ]
    try:
        yield server.control.calls("ControllerPublishVolume", request={"volume_id": "waits-*"})
    finally:
        for call in calls:
            call.cancel()
        # Canceling the calls does not undo the attaches that the cloud has accepted. Remove the
        # delay and advance the clock, so that they finish.
        if not server.is_stopping:
            server.control.cloud.SetQuota(api="attach")
            server.control.clock.advance(3600)


def _send(server: Server, path: str, body: bytes) -> str:
    """Send raw bytes as a request, and return the status code."""
    call: Any = server.control.channel.unary_unary(path)
    try:
        call(body, timeout=LIMIT_SECONDS)
    except grpc.RpcError as error:
        return str(error.code().name)
    return "OK"


def _require_new_connection(server: Server) -> None:
    stubs = server.connect()
    try:
        stubs.identity.Probe()
    except CallFailed as error:
        raise server.abort(f"the server accepts no new connections: {error}") from None
    stubs.close()


@contextmanager
def _connections(server: Server, count: int) -> Iterator[list[socket.socket]]:
    """Open `count` connections each to the CSI socket, the dashboard and the metrics endpoint."""
    urls = [urlsplit(url) for url in server.urls]
    addresses: list[Any] = [str(server.socket), *((url.hostname, url.port) for url in urls)]
    with ExitStack() as stack:
        peers = []
        for address in addresses * count:
            family = socket.AF_UNIX if isinstance(address, str) else socket.AF_INET
            peers.append(stack.enter_context(socket.socket(family)))
            peers[-1].settimeout(LIMIT_SECONDS)
            peers[-1].connect(address)
        yield peers


STOPPING_ATTACKS: tuple[Attack, ...] = (
    *(sigterm, sigterm_twice, sigterm_while_nobody_reads, out_of_threads, kill, many_kills),
)
ATTACKS: tuple[Attack, ...] = (
    *(many_lookups, many_publishes_that_wait, many_watchers, malformed_messages, large_requests),
    *(idle_connections, out_of_descriptors, nobody_reads_the_log, the_driver_restarts),
    *STOPPING_ATTACKS,
)
