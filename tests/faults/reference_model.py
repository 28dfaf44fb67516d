"""A naive reference model of the fault engine, for the state machine test."""

from __future__ import annotations

from dataclasses import dataclass, field, replace
from typing import Any

from mockdriver.faults.call_numbers import draw, parse
from mockdriver.faults.fault_model import FaultModel


@dataclass
class NaiveFault:
    """A fault with its counters. It expires at `ends_at`."""

    fault: FaultModel
    ends_at: float | None
    matched: int = 0
    acted: int = 0


@dataclass
class NaiveFaults:
    """Implements the documented behavior directly, without indexes or locks."""

    now: float = 0.0
    name_counter: int = 0
    items: list[NaiveFault] = field(default_factory=list)

    def expire(self) -> None:
        self.items = [
            item for item in self.items if item.ends_at is None or self.now < item.ends_at
        ]

    def prepare(self, fault: FaultModel) -> NaiveFault:
        names = [item.fault.name for item in self.items]
        if not fault.name:
            while True:
                self.name_counter += 1
                if f"fault-{self.name_counter}" not in names:
                    break
            fault = fault.model_copy(update={"name": f"fault-{self.name_counter}"})
        lifetime = fault.lifetime_seconds
        return NaiveFault(fault, None if lifetime is None else self.now + lifetime)

    def position(self, name: str) -> int | None:
        return next((i for i, item in enumerate(self.items) if item.fault.name == name), None)

    def choose(self, rpc: str, fields: dict[str, str]) -> str | None:
        """Submit a call, and return the name of the fault that triggers, if any."""
        for item in self.items:
            if not item.fault.enabled or not matches(item.fault, rpc, fields):
                continue
            item.matched += 1
            if triggers(item):
                item.acted += 1
                return item.fault.name
        return None

    def states(self) -> list[tuple[str, bool, int, int]]:
        return [
            (item.fault.name or "", item.fault.enabled, item.matched, item.acted)
            for item in self.items
        ]

    def copy(self) -> Any:
        remaining = [
            None if item.ends_at is None else item.ends_at - self.now for item in self.items
        ]
        return [replace(item) for item in self.items], remaining, self.name_counter

    def restore(self, copied: Any) -> None:
        items, remaining, self.name_counter = copied
        self.items = [
            replace(item, ends_at=None if seconds is None else self.now + seconds)
            for item, seconds in zip(items, remaining, strict=True)
        ]


def matches(fault: FaultModel, rpc: str, fields: dict[str, str]) -> bool:
    if fault.rpc not in ("*", rpc):
        return False
    expected = {**fault.request, **({"node_id": fault.node_id} if fault.node_id else {})}
    return all(fields.get(name) == value for name, value in expected.items())


def triggers(item: NaiveFault) -> bool:
    fault = item.fault
    if fault.calls and item.matched not in (parse(fault.calls) or ()):
        return False
    if fault.times is not None and item.acted >= fault.times:
        return False
    return fault.probability is None or draw(fault.seed, item.matched) < fault.probability
