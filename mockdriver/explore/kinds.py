"""Defines the kinds of failure to inject, and builds the faults for each kind."""

from __future__ import annotations

from collections.abc import Iterator, Mapping, Sequence
from contextlib import ExitStack, contextmanager, suppress
from typing import Any, NamedTuple

from mockdriver.client import ControlClient, ControlError
from mockdriver.control.v1.faults_pb2 import Fault
from mockdriver.explore.rpcs import SETUP_RPCS

Action = Mapping[str, Any]
"""The fields of a fault that say what happens to a call."""

REFUSED: Action = {"code": "INTERNAL"}
LOST: Action = {"code": "UNAVAILABLE", "when": "after"}
TIMEOUT: Action = {"code": "DEADLINE_EXCEEDED", "when": "after"}
NO_RESPONSE: Action = {"no_answer": True}


class Kind(NamedTuple):
    """A kind of failure. `first` applies to the chosen call, `second` to the RPC's next call."""

    first: Action
    second: Action | None = None
    persists: bool = False
    """Whether `second` applies to all later calls of the RPC, instead of only the next one.

    This is ignored for teardown RPCs, because no CO can clean up while every attempt fails.
    """


KINDS: Mapping[str, Kind] = {
    "refused": Kind(REFUSED),
    "twice": Kind(REFUSED, REFUSED),
    "lost": Kind(LOST),
    "timeout": Kind(TIMEOUT),
    "timeout-then-refused": Kind(TIMEOUT, REFUSED, persists=True),
    "outage": Kind(TIMEOUT, TIMEOUT, persists=True),
    "hang": Kind(NO_RESPONSE),
}
DEFAULT_KINDS = tuple(name for name in KINDS if name != "hang")


class Injection(NamedTuple):
    """One kind of fault at the `position`-th call of an RPC."""

    rpc: str
    position: int
    kind: str

    def __str__(self) -> str:
        return f"{self.rpc}:{self.position}:{self.kind}"

    def faults(self, name: str) -> list[Fault]:
        kind = KINDS[self.kind]
        faults = [Fault(name=name, rpc=self.rpc, calls=str(self.position), **kind.first)]
        if kind.second is not None:
            # The call that triggers the first fault is not counted by the second fault. For the
            # second fault, call number `position` is therefore the call after it.
            persists = kind.persists and self.rpc in SETUP_RPCS
            calls = f"from {self.position}" if persists else str(self.position)
            faults.append(Fault(name=f"{name}-later", rpc=self.rpc, calls=calls, **kind.second))
        return faults


@contextmanager
def installed(control: ControlClient, faults: Sequence[Fault]) -> Iterator[None]:
    """Insert faults ahead of the existing ones, and remove them when the block exits."""

    def remove(name: str) -> None:
        with suppress(ControlError):  # The fault may have expired, or the server may be gone.
            control.faults.DeleteFault(name=name)

    existing = control.faults.ListFaults().faults
    with ExitStack() as stack:
        for fault in faults:
            # Suppress the server's warning about a fault that never fired. The caller reports that
            # itself.
            fault.optional = True
            stack.callback(remove, fault.name)
            control.faults.CreateFault(fault=fault, before=existing[0].name if existing else "")
        yield
