"""Runs a server in the test's process, which avoids the cost of starting a subprocess."""

from __future__ import annotations

from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path
from typing import Any

from mockdriver.co.csi_client import CsiClient
from mockdriver.runtime import Runtime, WallRuntime
from mockdriver.scenario.build import build
from mockdriver.scenario.loader import loads
from mockdriver.server.mock_server import MockServer, make_server

SCENARIO = "{scenario: small, cloud: {instances: [{id: i-1}]}}"


def make(scenario: str = SCENARIO, runtime: Runtime | None = None, **settings: Any) -> MockServer:
    """Return a server that is not yet listening."""
    loaded, runtime = loads(scenario), runtime or WallRuntime()
    return make_server(loaded, build(loaded, runtime), runtime, **settings)


@contextmanager
def listening(path: Path, scenario: str = SCENARIO) -> Iterator[CsiClient]:
    """Serve a scenario on a socket for the duration of the block, and yield a client."""
    server = make(scenario)
    try:
        server.listen(path, "i-1")
        with CsiClient(path) as client:
            yield client
    finally:
        server.stop(0)
