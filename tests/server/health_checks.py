"""A client for a server's gRPC health service."""

from __future__ import annotations

from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path
from typing import Any

import grpc
from grpc_health.v1 import health_pb2, health_pb2_grpc

from mockdriver.endpoint import grpc_target
from tests.waiting import TIMEOUT_SECONDS

SERVING = health_pb2.HealthCheckResponse.SERVING
NOT_SERVING = health_pb2.HealthCheckResponse.NOT_SERVING


@contextmanager
def health_client(path: Path) -> Iterator[Any]:
    """Connect to a socket's health service."""
    with grpc.insecure_channel(grpc_target(path)) as channel:
        yield health_pb2_grpc.HealthStub(channel)


def check(health: Any, service: str = "") -> Any:
    """Call Check and return the serving status."""
    request = health_pb2.HealthCheckRequest(service=service)
    return health.Check(request, timeout=TIMEOUT_SECONDS).status
