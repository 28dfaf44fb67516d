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
from mockdriver.runtime import WallRuntime

_PAUSE_SECONDS = 0.1
"""Between two questions."""


@click.command()
@click.option(
    "--endpoint",
    default=DEFAULT_ENDPOINT,
    envvar=["MOCKDRIVER_ENDPOINT", "CSI_ENDPOINT"],
    help="The Unix socket of the server, with or without unix://; it need not be there yet.",
)
@click.option(
    "--timeout",
    default="30s",
    envvar="MOCKDRIVER_TIMEOUT",
    metavar="DURATION",
    help="How long to wait at most: 500ms, 30s, 2m.",
)
def wait(endpoint: str, timeout: str) -> None:
    """Wait until a server is ready, by its gRPC health service.

    Exits with 0 when it is; with 1 when the time is over, or when who answers there has no health
    service; with 2 if an option is wrong.
    """
    path = parse_address(endpoint)
    timeout_seconds = parse_duration(timeout)
    if timeout_seconds is None:
        raise click.BadParameter(f"{timeout[:100]!r} is not {ALLOWED}", param_hint="--timeout")
    problem = _wait(path, timeout_seconds)
    if problem is not None:
        click.echo(f"{endpoint_url(path)}: not ready: {problem}", err=True)
        sys.exit(1)
    click.echo(f"{endpoint_url(path)}: ready")


def _wait(path: Address, timeout_seconds: float) -> str | None:
    """Return when the server serves, or why it does not when the time is over."""
    runtime = WallRuntime()
    never = runtime.event()
    problem = None
    with open_channel(path) as channel:
        check = HealthStub(channel).Check
        while (left := timeout_seconds - runtime.now()) > 0:
            try:
                asked = health_pb2.HealthCheckRequest()
                answer = check(asked, timeout=left, wait_for_ready=True)
                if answer.status == health_pb2.HealthCheckResponse.SERVING:
                    return None
                problem = "it answers that it does not serve"
            except grpc.RpcError as error:
                if error.code() is grpc.StatusCode.UNIMPLEMENTED:
                    return "who answers there has no gRPC health service"
                if error.code() is not grpc.StatusCode.DEADLINE_EXCEEDED:
                    problem = f"{error.code().name}: {error.details()}"
            runtime.wait(never, min(runtime.now() + _PAUSE_SECONDS, timeout_seconds))
    if problem is None:
        problem = (
            "nobody answers there"
            if isinstance(path, TcpAddress) or path.exists()
            else "there is no socket"
        )
    return f"{problem}, after {timeout_seconds:g} s"
