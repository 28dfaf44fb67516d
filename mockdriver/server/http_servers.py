"""The HTTP servers beside the sockets: metrics and the page, each only if it is asked for."""

from __future__ import annotations

from collections.abc import Iterator
from contextlib import contextmanager
from typing import TYPE_CHECKING

from mockdriver.runtime import Runtime
from mockdriver.server.mock_server import MockServer
from mockdriver.web.addresses import HttpError

if TYPE_CHECKING:
    from mockdriver.web.http_server import HttpServer

EXTRAS = {
    "metrics": ("prometheus_client", "starlette", "uvicorn"),
    "dashboard": ("starlette", "uvicorn"),
}
"""The packages of each extra, by the names under which they are imported."""


def http_servers(
    server: MockServer,
    runtime: Runtime,
    *,
    metrics: str | None = None,
    dashboard: str | None = None,
    token: str | None = None,
) -> dict[str, HttpServer]:
    """Return those that options ask for, by the option's name. They listen; raises HttpError."""
    # Imported only if asked for: they need packages that may not be there, and take their time.
    servers = {}
    if metrics is not None:
        with _needing("metrics"):
            from mockdriver.metrics.metrics import make_metrics  # noqa: PLC0415
        servers["metrics"] = make_metrics(server.world, runtime, metrics, server.on_call.append)
    if dashboard is not None:
        with _needing("dashboard"):
            from mockdriver.dashboard.app import make_page  # noqa: PLC0415
        servers["dashboard"] = make_page(server.control, runtime, dashboard, token)
    return servers


@contextmanager
def _needing(extra: str) -> Iterator[None]:
    try:
        yield
    except ModuleNotFoundError as error:
        if (error.name or "").partition(".")[0] not in EXTRAS[extra]:
            raise
        raise HttpError(
            f"--{extra} requires the {extra} extra; install it with pip install "
            f"'mockdriver[{extra}]'"
        ) from None
