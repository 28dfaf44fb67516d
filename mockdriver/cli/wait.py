"""``mockdriver wait``."""

from __future__ import annotations

import sys

import click
import grpc
from grpc_health.v1 import health_pb2
from grpc_health.v1.health_pb2_grpc import HealthStub

from mockdriver.client.rpc import open_channel
from mockdriver.durations import ALLOWED, parse_duration
from mockdriver.endpoint import (
    DEFAULT_ENDPOINT,
    Address,
    TcpAddress,
    endpoint_url,
    parse_address,
)
from mockdriver.message_text import quoted
from mockdriver.runtime import WallRuntime

_POLL_INTERVAL_SECONDS = 0.1


@click.command()
@click.option(
    "--endpoint",
    default=DEFAULT_ENDPOINT,
    envvar=["MOCKDRIVER_ENDPOINT", "CSI_ENDPOINT"],
    help="The endpoint of the server. It does not have to exist yet.",
)
@click.option(
    "--timeout",
    default="30s",
    envvar="MOCKDRIVER_TIMEOUT",
    metavar="DURATION",
    help="The maximum time to wait, such as 500ms, 30s or 2m.",
)
def wait(endpoint: str, timeout: str) -> None:
    """Wait until a server's gRPC health service reports that it is ready.

    The exit code is 0 when the server is ready, 1 on a timeout or if it has no health service, and
    2 for an invalid option.
    """
    address = parse_address(endpoint)
    timeout_seconds = parse_duration(timeout)
    if timeout_seconds is None:
        raise click.BadParameter(f"{quoted(timeout)} is not {ALLOWED}", param_hint="--timeout")
    problem = _wait(address, timeout_seconds)
    if problem is not None:
        click.echo(f"{endpoint_url(address)}: not ready: {problem}", err=True)
        sys.exit(1)
    click.echo(f"{endpoint_url(address)}: ready")


def _wait(address: Address, timeout_seconds: float) -> str | None:
    """Return None once the server is ready, or the reason why it did not become ready."""
    runtime = WallRuntime()
    problem = None
    with open_channel(address) as channel:
        check = HealthStub(channel).Check
        while (remaining := timeout_seconds - runtime.now()) > 0:
            try:
                request = health_pb2.HealthCheckRequest()
                response = check(request, timeout=remaining, wait_for_ready=True)
                if response.status == health_pb2.HealthCheckResponse.SERVING:
                    return None
                problem = "the server reports NOT_SERVING"
            except grpc.RpcError as error:
                if error.code() is grpc.StatusCode.UNIMPLEMENTED:
                    return "the server has no gRPC health service"
                if error.code() is not grpc.StatusCode.DEADLINE_EXCEEDED:
                    problem = f"{error.code().name}: {error.details()}"
            runtime.sleep(min(_POLL_INTERVAL_SECONDS, timeout_seconds - runtime.now()))
    if problem is None:
        problem = (
            "the server does not respond"
            if isinstance(address, TcpAddress) or address.exists()
            else "the socket does not exist"
        )
    return f"{problem}, after {timeout_seconds:g} s"
