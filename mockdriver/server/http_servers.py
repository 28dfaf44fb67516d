"""Creates the optional HTTP servers for metrics and the dashboard."""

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
"""The modules that each pip extra, such as `mockdriver[metrics]`, installs."""


def http_servers(
    server: MockServer,
    runtime: Runtime,
    *,
    metrics: str | None = None,
    dashboard: str | None = None,
    token: str | None = None,
) -> dict[str, HttpServer]:
    """Bind the enabled HTTP servers and return them by option name. Raises HttpError."""
    # The servers are imported lazily, because their dependencies are optional and slow to import.
    servers = {}
    if metrics is not None:
        with _require_extra("metrics"):
            from mockdriver.metrics.metrics import make_metrics  # noqa: PLC0415
        servers["metrics"] = make_metrics(server.state, runtime, metrics, server.on_call.append)
    if dashboard is not None:
        with _require_extra("dashboard"):
            from mockdriver.dashboard.app import make_dashboard  # noqa: PLC0415
        servers["dashboard"] = make_dashboard(server.control, runtime, dashboard, token)
    return servers


@contextmanager
def _require_extra(extra: str) -> Iterator[None]:
    try:
        yield
    except ModuleNotFoundError as error:
        if (error.name or "").partition(".")[0] not in EXTRAS[extra]:
            raise
        raise HttpError(
            f"--{extra} requires the {extra} extra; install it with pip install "
            f"'mockdriver[{extra}]'"
        ) from None
