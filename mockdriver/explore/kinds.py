"""Defines the kinds of failure to inject, and builds the faults for each kind."""

from __future__ import annotations

from collections.abc import Collection, Iterator, Mapping, Sequence
from contextlib import ExitStack, contextmanager, suppress
from dataclasses import dataclass
from typing import Any, Literal, NamedTuple

from mockdriver.client import ControlClient, ControlError
from mockdriver.client.encoding import fault_message
from mockdriver.control.v1.faults_pb2 import Fault
from mockdriver.explore.cloud_changes import slow_snapshots
from mockdriver.explore.rpcs import LIST_RPCS, RPCS, SETUP_RPCS, TEARDOWN_RPCS

Action = Mapping[str, Any]
"""The fields of a fault that say what happens to a call."""

REFUSED: Action = {"code": "INTERNAL"}
LOST: Action = {"code": "UNAVAILABLE", "when": "after"}
TIMEOUT: Action = {"code": "DEADLINE_EXCEEDED", "when": "after"}
NO_RESPONSE: Action = {"no_answer": True}

LONGEST_DEADLINE_SECONDS = 10.5
"""The longest deadline that the kind `expired` waits for: 10 s, which gRPC may have rounded up."""

_CONTEXT = {"mockdriver.explore/context": "pass this back"}


@dataclass(frozen=True, eq=False)
class Kind:
    """A kind of failure. `first` applies to the chosen call, `later` to the RPC's next calls."""

    name: str
    first: Action
    later: Action | None = None
    later_calls: int = 1
    persists: bool = False
    """Whether `later` applies to all later calls of the RPC, instead of `later_calls`.

    This is ignored for teardown RPCs, because no CO can clean up while every attempt fails.
    """
    rpcs: Collection[str] = RPCS
    """The RPCs that an exploration injects this kind into."""
    every_call: bool = False
    """Whether `first` also applies to all later calls, so that one run for each RPC is enough."""
    by_rpc: Mapping[str, Action] | None = None
    """Replaces `first` for a kind whose fault names fields of the request or the response."""
    may_fail: bool = False
    """Whether a correct CO may give up."""
    may_leak: Literal["never", "after-failure", "always"] = "never"
    """When a correct CO may leave resources behind, because this kind obstructed its teardown."""
    cloud_change: Literal["fill-node", "slow-snapshots"] | None = None
    while_held: str = ""
    """The user's shell command, which runs while the chosen call is held."""
    is_custom: bool = False
    """Whether the user's command injects this kind itself, into something other than an RPC."""
    extra_seconds: float = 0.0
    """How much longer the command may run, because the fault makes it wait."""
    needs_deadline: bool = False
    """Whether it applies only to a call with a deadline of at most LONGEST_DEADLINE_SECONDS."""

    @property
    def is_error(self) -> bool:
        """Whether the chosen call fails, so that the CO has to repeat it."""
        return "code" in self.first

    @property
    def acts_after(self) -> bool:
        return self.first.get("when") == "after"

    @property
    def family(self) -> str:
        """A name for kinds that tend to expose the same bug, so that they are reported together."""
        if self.while_held:
            return self.name.rpartition("-")[0]
        return "errors" if self in _DEFAULT else self.name

    @property
    def holds(self) -> bool:
        return bool(self.while_held) or self.cloud_change == "fill-node"


_DEFAULT = (
    Kind("refused", REFUSED),
    Kind("twice", REFUSED, REFUSED),
    Kind("lost", LOST),
    Kind("timeout", TIMEOUT),
    Kind("timeout-then-refused", TIMEOUT, REFUSED, persists=True),
    Kind("outage", TIMEOUT, TIMEOUT, persists=True, rpcs=SETUP_RPCS),
)
_THOROUGH = (
    Kind("aborted", {"code": "ABORTED"}),
    Kind(
        "not-found",
        {"code": "NOT_FOUND"},
        # For a delete, NOT_FOUND can only mean success. NodeGetInfo names nothing to look for.
        rpcs=[rpc for rpc in RPCS if not rpc.startswith(("Delete", "NodeGetInfo"))],
        may_fail=True,
        may_leak="after-failure",
    ),
    Kind(
        "failed-precondition",
        {"code": "FAILED_PRECONDITION"},
        rpcs=TEARDOWN_RPCS,
        may_fail=True,
        may_leak="after-failure",
    ),
    Kind(
        "four-times",
        REFUSED,
        REFUSED,
        later_calls=3,
        rpcs=TEARDOWN_RPCS,
        may_fail=True,
        may_leak="always",
    ),
    Kind("slow", {"delay": "1s"}),
    Kind("slow-response", {"delay": "1s", "when": "after"}),
    Kind(
        "expired",
        # The client's cancellation ends the delay.
        {"delay": f"{LONGEST_DEADLINE_SECONDS}s", "when": "after"},
        may_fail=True,
        may_leak="after-failure",
        extra_seconds=LONGEST_DEADLINE_SECONDS,
        needs_deadline=True,
    ),
    Kind(
        "full-node",
        {},
        rpcs=("NodeGetInfo", "ControllerGetNodeInfo", "ControllerPublishVolume", "NodeStageVolume"),
        may_fail=True,
        cloud_change="fill-node",
    ),
    Kind(
        "unready-snapshot",
        {"delay": "1ms"},  # The fault only marks the calls in the journal.
        rpcs=("CreateSnapshot", "CreateVolumeGroupSnapshot"),
        every_call=True,
        cloud_change="slow-snapshots",
    ),
    Kind(
        "short-pages",
        {},
        rpcs=LIST_RPCS,
        every_call=True,
        by_rpc={
            rpc: {
                "request": dict.fromkeys(unset_fields, ""),
                "reply": {"entries": [], "next_token": "start"},
            }
            for rpc, unset_fields in (
                ("ListVolumes", ["starting_token"]),
                ("ListSnapshots", ["starting_token", "snapshot_id"]),
            )
        },
    ),
    Kind(
        "context",
        {},
        rpcs=("CreateVolume", "ControllerPublishVolume"),
        every_call=True,
        by_rpc={
            "CreateVolume": {"reply": {"volume.volume_context": _CONTEXT}},
            "ControllerPublishVolume": {"reply": {"publish_context": _CONTEXT}},
        },
    ),
)
KINDS: Mapping[str, Kind] = {
    kind.name: kind for kind in (*_DEFAULT, Kind("hang", NO_RESPONSE, may_fail=True), *_THOROUGH)
}
DEFAULT_KINDS = _DEFAULT
THOROUGH_KINDS = (*_DEFAULT, *_THOROUGH)


def held_kinds(name: str, command: str) -> list[Kind]:
    """Return the three kinds that `--while-held NAME=COMMAND` defines."""
    variants: dict[str, Action] = {"before": {}, "after": {"when": "after"}, "timeout": TIMEOUT}
    return [
        Kind(f"{name}-{variant}", action, may_fail=True, while_held=command)
        for variant, action in variants.items()
    ]


def custom_kind(name: str) -> Kind:
    """Return the kind that `--custom-kind NAME` defines."""
    return Kind(name, {}, rpcs=(), may_fail=True, is_custom=True)


class Injection(NamedTuple):
    """One kind of fault at the `position`-th call of an RPC.

    For a custom kind, `rpc` is whatever the user's command injects the fault into.
    """

    rpc: str
    position: int
    kind: Kind

    def __str__(self) -> str:
        return f"{self.rpc}:{self.position}:{self.kind.name}"

    @property
    def persists(self) -> bool:
        """Whether all later calls of the RPC fail."""
        return self.kind.persists and self.rpc in SETUP_RPCS

    @property
    def is_survivable(self) -> bool:
        """Whether any CO should complete its work despite this fault."""
        return not (self.kind.may_fail or self.persists)

    def faults(self, name: str) -> list[Fault]:
        """Return the faults to install. A call is held at a barrier that is also called `name`."""
        kind, position = self.kind, self.position
        first = fault_message(self.rpc, kind.by_rpc[self.rpc] if kind.by_rpc else kind.first)
        first.name = name
        first.calls = f"from {position}" if kind.every_call else str(position)
        first.hold = name if kind.holds else ""
        if kind.later is None:
            return [first]
        # The call that triggers the first fault is not counted by the second fault. For the second
        # fault, call number `position` is therefore the call after it.
        calls = f"from {position}" if self.persists else str(position)
        if kind.later_calls > 1:
            calls = f"{position}-{position + kind.later_calls - 1}"
        return [first, Fault(name=f"{name}-later", rpc=self.rpc, calls=calls, **kind.later)]


def run_name(injection: Injection | None) -> str:
    return "without faults" if injection is None else str(injection)


@contextmanager
def injected(
    control: ControlClient, injection: Injection | None, name: str, lifetime: str
) -> Iterator[None]:
    """Apply an injection until the block exits. Its faults expire after `lifetime`, if set."""
    with ExitStack() as stack:
        if injection is not None and not injection.kind.is_custom:
            faults = injection.faults(name)
            for fault in faults:
                fault.lifetime = lifetime
            stack.enter_context(installed(control, faults))
            if injection.kind.cloud_change == "slow-snapshots":
                stack.enter_context(slow_snapshots(control))
        yield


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
