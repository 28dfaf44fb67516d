"""What is done to a server while clients use it: overload, hostile peers, want, and its end."""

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
from soak.traffic import BROKEN, CAPABILITY

MIB = 1024 * 1024

Attack = Callable[[Server, Random, float], Any]
"""Gets the part of its full strength that it is to have. One that ends the server returns how long
that took."""


def many_lookups(server: Server, random: Random, size: float) -> None:
    """Ask thousands of times at once; each is answered."""
    look = server.csi.controller.ControllerGetNodeInfo.within(3 * LIMIT_SECONDS)
    lookups = [look.begin(node_id=random.choice(NODES)) for _ in range(int(5_000 * size))]
    server.must_answer()
    try:
        for lookup in lookups:
            lookup.result()
    except CallFailed as error:
        raise Violation(f"one of {len(lookups)} concurrent lookups failed: {error}") from None


def many_publishes_that_wait(server: Server, random: Random, size: float) -> None:
    """Let more publishes wait for the cloud than there are threads; all else goes on."""
    with _publishes_that_wait(server, int(1_200 * size)) as arrived:
        arrived.wait(int(900 * size), timeout_seconds=LIMIT_SECONDS, arrived=True)
        server.must_answer()


def many_watchers(server: Server, random: Random, size: float) -> None:
    """Watch the calls more often than the control API has threads."""
    watch = journal_pb2_grpc.JournalStub(server.control.channel).WatchCalls
    watching = [
        watch(journal_pb2.WatchCallsRequest(), timeout=3 * LIMIT_SECONDS)
        for _ in range(int(250 * size))
    ]
    for call in watching[: int(200 * size)]:
        call.initial_metadata()
    server.must_answer()
    for call in watching:
        call.cancel()


def malformed_messages(server: Server, random: Random, size: float) -> None:
    """Send random bytes to each RPC, and to each address."""
    services = csi_pb2.DESCRIPTOR.services_by_name.values()
    paths = [
        f"/{service.full_name}/{rpc}" for service in services for rpc in service.methods_by_name
    ]
    paths += [f"/mockdriver.control.v1.{rpc}" for rpc in ("Cloud/Attach", "State/LoadScenario")]
    for path in random.choices(paths, k=int(300 * size)):
        code = _send(server, path, random.randbytes(random.randrange(1, 100)))
        if code in (*BROKEN, "DEADLINE_EXCEEDED", "UNAVAILABLE"):
            raise Violation(f"{path} returned {code} for a malformed request")
    with _connections(server, 5) as peers:
        for peer in peers:
            peer.sendall(random.choice([b"", b"GET / HTTP/1.1\r\n"]) + random.randbytes(1_000))


def large_requests(server: Server, random: Random, size: float) -> None:
    """Send requests that are refused for their size; nobody may keep them."""
    before, count = server.level().memory_mib, int(60 * size)
    body = csi_pb2.ControllerGetVolumeRequest(volume_id="x" * 10 * MIB).SerializeToString()
    for _ in range(count):
        _send(server, "/csi.v1.Controller/ControllerGetVolume", body)
    more = server.level().memory_mib - before
    if more > 150:
        raise Violation(f"{count} rejected requests of 10 MiB retained {more} MiB")


def idle_connections(server: Server, random: Random, size: float) -> None:
    """Connect to each address and say nothing."""
    with _connections(server, int(100 * size)):
        server.must_answer()


def out_of_descriptors(server: Server, random: Random, size: float) -> None:
    """Take all descriptors that it may have; who is connected is served, and later all others."""
    pid, kind = server.process.pid, resource.RLIMIT_NOFILE
    before = resource.prlimit(pid, kind)
    resource.prlimit(pid, kind, (server.level().descriptors + 5, before[1]))
    try:
        with _connections(server, 10):
            server.must_answer()
    finally:
        resource.prlimit(pid, kind, before)
    _must_take_connections(server)


def nobody_reads_the_log(server: Server, random: Random, size: float) -> None:
    """Leave its standard error alone for a while."""
    server.somebody_reads.clear()
    many_lookups(server, random, size)
    server.somebody_reads.set()


def the_driver_restarts(server: Server, random: Random, size: float) -> None:
    """Restart the driver over the same cloud."""
    for _ in range(3):
        server.control.state.RestartDriver()
        time.sleep(random.random())


def sigterm(server: Server, random: Random, size: float) -> float:
    """Stop it while it is busy, and others watch it or are connected and say nothing."""
    page = urlopen(
        f"{server.urls[0]}api/mockdriver.control.v1.Journal/WatchCalls", timeout=LIMIT_SECONDS
    )
    with _connections(server, 5), server.control.journal.WatchCalls(), page:
        time.sleep(random.random())
        return server.end(random.choice([SIGTERM, SIGINT, SIGHUP]))


def sigterm_twice(server: Server, random: Random, size: float) -> float:
    """Stop it while a call waits, and then again."""
    with _publishes_that_wait(server, 1) as arrived:
        arrived.wait(timeout_seconds=LIMIT_SECONDS, arrived=True)
        return server.end(SIGTERM, 128 + SIGTERM, impatient=True)


def sigterm_while_nobody_reads(server: Server, random: Random, size: float) -> float:
    """Stop it while its standard error is full."""
    server.somebody_reads.clear()
    many_lookups(server, random, size)
    return server.end(SIGTERM)


def out_of_threads(server: Server, random: Random, size: float) -> float:
    """Leave it room for the stacks of a few more threads only, for a while."""
    pid, kind = server.process.pid, resource.RLIMIT_AS
    before, stack = resource.prlimit(pid, kind), 8 * MIB + resource.getpagesize()
    pages = int(Path(f"/proc/{pid}/statm").read_text().split()[0])
    limit = pages * resource.getpagesize() + 6 * stack - 1
    resource.prlimit(pid, kind, (limit, before[1]))
    with _publishes_that_wait(server, 100):
        time.sleep(1)
        resource.prlimit(pid, kind, before)
    server.must_answer()
    _must_take_connections(server)
    return server.end(SIGTERM)


def kill(server: Server, random: Random, size: float) -> float:
    """Kill it; the next one finds its socket."""
    return server.end(SIGKILL, -SIGKILL)


def many_kills(server: Server, random: Random, size: float) -> float:
    """Kill it at any moment, again and again; the next one goes on with its state."""
    seconds = 0.0
    for _ in range(int(60 * size)):
        time.sleep(random.random() / 4)
        seconds = max(seconds, server.end(SIGKILL, -SIGKILL))
        server.start()

    def is_found() -> bool:  # connections that were refused pause before they are made again
        try:
            server.control.clock.GetClock()
            server.csi.identity.Probe()
        except CallFailed:
            return False
        return True

    server.wait_until(is_found, "clients could not reconnect")
    return seconds


@contextmanager
def _publishes_that_wait(server: Server, count: int) -> Iterator[Calls]:
    """Begin publishes that the cloud lets wait while the block runs; yield their record."""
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
        if not server.is_ending:  # The cloud has accepted the attaches, so let them finish.
            server.control.cloud.SetQuota(api="attach")
            server.control.clock.advance(3600)


def _send(server: Server, path: str, body: bytes) -> str:
    """Make a call with any bytes; return its code."""
    call: Any = server.control.channel.unary_unary(path)
    try:
        call(body, timeout=LIMIT_SECONDS)
    except grpc.RpcError as error:
        return str(error.code().name)
    return "OK"


def _must_take_connections(server: Server) -> None:
    fresh = server.connect()
    try:
        fresh.identity.Probe()
    except CallFailed as error:
        raise server.broken(f"the server accepts no new connections: {error}") from None
    fresh.close()


@contextmanager
def _connections(server: Server, count: int) -> Iterator[list[socket.socket]]:
    """Connect to socket, page and metrics, so often to each."""
    urls = [urlsplit(url) for url in server.urls]
    addresses: list[Any] = [str(server.socket), *((url.hostname, url.port) for url in urls)]
    with ExitStack() as open_ones:
        peers = []
        for address in addresses * count:
            family = socket.AF_UNIX if isinstance(address, str) else socket.AF_INET
            peers.append(open_ones.enter_context(socket.socket(family)))
            peers[-1].settimeout(LIMIT_SECONDS)
            peers[-1].connect(address)
        yield peers


ENDS: tuple[Attack, ...] = (
    *(sigterm, sigterm_twice, sigterm_while_nobody_reads, out_of_threads, kill, many_kills),
)
ATTACKS: tuple[Attack, ...] = (
    *(many_lookups, many_publishes_that_wait, many_watchers, malformed_messages, large_requests),
    *(idle_connections, out_of_descriptors, nobody_reads_the_log, the_driver_restarts),
    *ENDS,
)
