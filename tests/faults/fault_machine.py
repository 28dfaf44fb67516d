"""A state machine that compares the fault engine with a reference model."""

from __future__ import annotations

from typing import Any

import pytest
from hypothesis import strategies as st
from hypothesis.stateful import RuleBasedStateMachine, invariant, precondition, rule

from mockdriver.faults.engine import FaultEngine
from mockdriver.faults.errors import FaultExists, FaultNotFound
from mockdriver.faults.fault_model import FaultModel
from mockdriver.runtime import VirtualRuntime
from tests.faults.calls import make_fault, rpc_call, triggered_fault
from tests.faults.reference_model import NaiveFaults

RPCS = ("ControllerPublishVolume", "ControllerUnpublishVolume", "DeleteVolume")
NAMES = ("a", "b", "c")
names = st.sampled_from(NAMES)

faults = st.builds(
    make_fault,
    name=st.sampled_from((None, *NAMES)),
    rpc=st.sampled_from(("*", "*", *RPCS[:2])),
    node_id=st.sampled_from((None, None, None, "i-1", "i-2")),
    request=st.sampled_from(({}, {}, {}, {"volume_id": "v-1"}, {"volume_id": "v-2"})),
    calls=st.sampled_from((None, None, None, "2", "2-3", "first 2", "from 3", "every 2")),
    times=st.sampled_from((None, 1, 2)),
    probability=st.sampled_from((None, None, None, 0.5)),
    code=st.just("ABORTED"),
    lifetime_seconds=st.sampled_from((None, 5.0)),
    enabled=st.sampled_from((True, True, True, True, False)),
)


class FaultMachine(RuleBasedStateMachine):
    """Interleaves calls with changes to the fault list."""

    def __init__(self) -> None:
        super().__init__()
        self.runtime = VirtualRuntime()
        self.real = FaultEngine(self.runtime)
        self.naive = NaiveFaults()
        self.snapshots: list[tuple[Any, Any]] = []

    @rule(fault=faults, before=st.sampled_from(("", "", *NAMES)))
    def create(self, fault: FaultModel, before: str) -> None:
        is_duplicate = bool(fault.name) and self.naive.position(fault.name or "") is not None
        position = self.naive.position(before) if before else len(self.naive.items)
        if is_duplicate or position is None:
            with pytest.raises(FaultNotFound if position is None else FaultExists):
                self.real.create(fault, before=before)
            return
        item = self.naive.prepare(fault)
        self.naive.items.insert(position, item)
        assert self.real.create(fault, before=before).fault.name == item.fault.name

    @rule(fault=faults)
    def update(self, fault: FaultModel) -> None:
        position = self.naive.position(fault.name or "")
        if position is None:
            with pytest.raises(FaultNotFound):
                self.real.update(fault)
            return
        self.real.update(fault)
        self.naive.items[position] = self.naive.prepare(fault)

    @rule(name=names, enabled=st.booleans())
    def enable(self, name: str, enabled: bool) -> None:
        position = self.naive.position(name)
        if position is not None:
            self.real.enable(name, enabled)
            item = self.naive.items[position]
            item.fault = item.fault.model_copy(update={"enabled": enabled})

    @rule(name=names)
    def delete(self, name: str) -> None:
        position = self.naive.position(name)
        if position is None:
            with pytest.raises(FaultNotFound):
                self.real.delete(name)
            return
        self.real.delete(name)
        del self.naive.items[position]

    @precondition(lambda self: len(self.naive.items) > 3)
    @rule()
    def clear(self) -> None:
        assert self.real.clear() == len(self.naive.items)
        self.naive.items.clear()

    @rule(
        rpc=st.sampled_from(RPCS),
        node=st.sampled_from(("i-1", "i-2")),
        volume=st.sampled_from(("v-1", "v-2")),
        count=st.integers(1, 4),
    )
    def call(self, rpc: str, node: str, volume: str, count: int) -> None:
        fields = {"volume_id": volume}
        if rpc != "DeleteVolume":
            fields["node_id"] = node
        for _ in range(count):
            self.call_once(rpc, fields)

    def call_once(self, rpc: str, fields: dict[str, str]) -> None:
        call = rpc_call(rpc, **fields)
        predicted = [item.fault for item in self.real.explain(call) if item.acts]
        expected = self.naive.choose(rpc, fields)
        assert triggered_fault(self.real, call) == expected
        assert predicted == ([] if expected is None else [expected])
        if expected is not None:
            assert self.real.may_match(rpc)

    @rule(seconds=st.sampled_from((1.0, 4.0, 5.0)))
    def advance(self, seconds: float) -> None:
        self.runtime.advance(seconds)
        self.naive.now += seconds
        self.naive.expire()

    @precondition(lambda self: len(self.snapshots) < 3)
    @rule()
    def take_snapshot(self) -> None:
        self.snapshots.append((self.real.snapshot(), self.naive.copy()))

    @precondition(lambda self: self.snapshots)
    @rule(data=st.data())
    def restore(self, data: st.DataObject) -> None:
        real, naive = data.draw(st.sampled_from(self.snapshots))
        self.real.restore(real)
        self.naive.restore(naive)

    @invariant()
    def faults_and_counters_match_model(self) -> None:
        actual = [
            (state.fault.name, state.fault.enabled, state.matched, state.acted)
            for state in self.real.snapshot().faults
        ]
        assert actual == self.naive.states()
