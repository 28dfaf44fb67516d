"""Make the driver reject an operation for a while, as it does for a wrong request or a quota."""

from __future__ import annotations

import time
from collections.abc import Iterator
from contextlib import contextmanager

from e2e.explore.workloads.objects import Objects
from mockdriver.client.names_of_rpcs import CodeName, RpcName
from mockdriver.explore.rpcs import RPCS

_MAX_EARLY_CALLS = 8
"""Besides one retry per second, a sidecar may retry after each of its own first writes."""


@contextmanager
def rejected(objects: Objects, rpc: RpcName, code: CodeName, *, volumes: int = 1) -> Iterator[None]:
    """Fail the RPC that the block asks for, until the sidecar has had time to report the error."""
    with objects.run.control.faults.add(rpc, code=code, message="rejected", optional=True) as fault:
        yield
        objects.run.patience.wait_until(lambda: fault.acted, f"a call of {rpc}")
        started = time.monotonic()
        objects.pause(f"while {rpc} returns {code}")
        calls, seconds = fault.acted // volumes, time.monotonic() - started
        problem = f"{rpc} was called {calls} times in {seconds:.0f} s"
        if rpc in RPCS:  # A sidecar polls with the others, so their calls need not be retries.
            objects.expect("backoff", calls <= _MAX_EARLY_CALLS + seconds, problem)
