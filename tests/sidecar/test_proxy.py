"""The sidecar's gRPC proxy between external-attacher and a fake CSI driver, on Unix sockets."""

import asyncio
import tempfile
from contextlib import asynccontextmanager, suppress
from pathlib import Path

import grpc
import pytest
from prometheus_client import CollectorRegistry

from mockdriver.endpoint import socket_temp_root
from mockdriver.grpc_options import QUEUE_LIMITS
from mockdriver.sidecar.csi_plugin import CsiPlugin, open_channel
from mockdriver.sidecar.errors import LookupFailed
from mockdriver.sidecar.proxy import Proxy

LIMITS = [("grpc.max_metadata_size", 16 << 20), ("grpc.max_receive_message_length", -1)]
LONG_MESSAGE = "é" * 50_000


class Driver(grpc.GenericRpcHandler):
    """Echoes /test/Echo, and fails every other RPC with a long message."""

    def service(self, details):
        async def respond(request, context):
            if details.method != "/test/Echo":
                await context.abort(grpc.StatusCode.INTERNAL, LONG_MESSAGE)
            return request

        return grpc.unary_unary_rpc_method_handler(respond)

    async def start(self, socket):
        self.server = grpc.aio.server(handlers=[self], options=[*LIMITS, *QUEUE_LIMITS])
        self.server.add_insecure_port(f"unix:{socket}")
        await self.server.start()


@pytest.fixture
def sockets():
    with tempfile.TemporaryDirectory(dir=socket_temp_root(60)) as directory:
        yield Path(directory)


@asynccontextmanager
async def proxied(sockets, timeout_seconds=60):
    """Run the proxy. Yield the fake driver, a channel to the driver and a channel to the proxy."""
    driver = Driver()
    await driver.start(sockets / "csi")
    async with (
        asyncio.timeout(timeout_seconds),
        open_channel(sockets / "csi") as channel,
        open_channel(sockets / "proxy") as attacher,
    ):
        proxy = asyncio.create_task(Proxy(channel, observer=None).serve(sockets / "proxy"))
        try:
            await attacher.channel_ready()
            yield driver, channel, attacher
        finally:
            proxy.cancel()
            with suppress(asyncio.CancelledError):
                await proxy
            await driver.server.stop(0)


def test_long_error_keeps_its_status_code(sockets):
    async def fail():
        async with proxied(sockets) as (_, channel, attacher):
            with pytest.raises(LookupFailed, match="failed with INTERNAL"):
                await CsiPlugin(channel, 60, CollectorRegistry()).node_info("i-1")
            call = attacher.unary_unary("/test/Fail")(b"")
            return await call.code(), await call.details()

    assert asyncio.run(fail()) == (grpc.StatusCode.INTERNAL, LONG_MESSAGE)


def test_large_request_and_metadata_are_forwarded(sockets):
    async def echo(request):
        async with proxied(sockets) as (_, _, attacher):
            return await attacher.unary_unary("/test/Echo")(request, metadata=[("a", "b" * 50_000)])

    assert len(asyncio.run(echo(bytes(5 << 20)))) == 5 << 20


def test_attacher_loses_its_connection_until_the_driver_is_back(sockets):
    async def restart():
        async with proxied(sockets) as (driver, _, attacher):
            echo = attacher.unary_unary("/test/Echo")
            await driver.server.stop(0)
            await attacher.wait_for_state_change(grpc.ChannelConnectivity.READY)
            while_down = await echo(b"").code()
            await driver.start(sockets / "csi")
            return while_down, await echo(b"back", wait_for_ready=True)

    assert asyncio.run(restart()) == (grpc.StatusCode.UNAVAILABLE, b"back")


@pytest.mark.extended
@pytest.mark.slow
def test_burst_of_requests_is_queued(sockets):
    """By default, gRPC starts to cancel calls when 1,000 are pending."""

    async def burst():
        # The duration depends on the machine's load, so only pytest's timeout applies.
        async with proxied(sockets, timeout_seconds=None) as (_, _, attacher):
            calls = [attacher.unary_unary("/test/Echo")(b"") for _ in range(2_000)]
            return {await call.code() for call in calls}

    assert asyncio.run(burst()) == {grpc.StatusCode.OK}
