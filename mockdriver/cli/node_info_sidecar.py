"""``mockdriver node-info-sidecar``."""

from __future__ import annotations

import asyncio
import logging
import signal
from collections.abc import Coroutine
from contextlib import suppress
from importlib.util import find_spec
from typing import Any

import click

from mockdriver.cli.options import Duration, option
from mockdriver.endpoint import EndpointError, TcpAddress, parse_endpoint, parse_host_port
from mockdriver.message_text import quoted
from mockdriver.sidecar.errors import ConfigurationError


def _host_and_port(text: str) -> TcpAddress:
    """Parse [HOST]:PORT. As in the CSI sidecars, no host means all IPv4 and IPv6 interfaces."""
    try:
        if text.startswith(":"):
            return TcpAddress("", parse_host_port(f"localhost{text}").port)
        return parse_host_port(text)
    except EndpointError:
        raise ValueError(
            f"{quoted(text)} must be [HOST]:PORT, such as :8080 or 127.0.0.1:8080"
        ) from None


@click.command("node-info-sidecar")
@option(
    "--csi-address",
    read=parse_endpoint,
    required=True,
    metavar="SOCKET",
    help="Unix socket of the CSI controller plugin.",
)
@option(
    "--proxy-address",
    read=parse_endpoint,
    metavar="SOCKET",
    help="Unix socket to create for csi-attacher's --csi-address. With it, the node's count is "
    "refreshed before the attacher sees RESOURCE_EXHAUSTED; without it, just after.",
)
@option(
    "--kubeconfig",
    type=click.Path(exists=True, dir_okay=False),
    help="Kubeconfig file. Defaults to $KUBECONFIG, ~/.kube/config or the pod's ServiceAccount.",
)
@option(
    "--http-endpoint",
    read=_host_and_port,
    metavar="[HOST]:PORT",
    help="Address for /metrics and /healthz. An empty host serves IPv4 and IPv6.",
)
@option("--timeout", type=Duration(positive=True), default="15s", help="Timeout of a CSI request.")
@option(
    "--retry-interval-start",
    type=Duration(positive=True),
    default="1s",
    help="Initial backoff for a failed registration, and for a refresh while the API server is "
    "unavailable. It doubles after each failure.",
)
@option(
    "--retry-interval-max",
    type=Duration(positive=True),
    default="1m",
    help="Maximum backoff.",
)
@option(
    "--workers",
    type=click.IntRange(1, 5000),
    default=64,
    help="Maximum number of concurrent registrations and periodic refreshes.",
)
def node_info_sidecar(**options: Any) -> None:
    """Complete KEP-6011 node registrations for any CSI driver.

    Runs next to csi-attacher, calls ControllerGetNodeInfo, and writes the result to Node labels
    and CSINode objects. It is a stand-in until external-attacher ships this feature.
    """
    if not all(map(find_spec, ("kr8s", "prometheus_client"))):
        raise click.UsageError(
            'this command needs the sidecar extra: run pip install ".[sidecar]" in a checkout'
        )
    from mockdriver.sidecar.app import Settings, run  # noqa: PLC0415 - needs the extra

    logging.basicConfig(format="%(asctime)s %(levelname)s %(message)s")
    logging.getLogger("mockdriver.sidecar").setLevel(logging.INFO)
    try:
        asyncio.run(_run_until_signal(run(Settings(**options))))
    except ConfigurationError as error:
        raise click.UsageError(str(error)) from None


async def _run_until_signal(work: Coroutine[None, None, None]) -> None:
    task = asyncio.create_task(work)
    for number in (signal.SIGINT, signal.SIGTERM):
        asyncio.get_running_loop().add_signal_handler(number, task.cancel)
    with suppress(asyncio.CancelledError):
        await task
