"""The fault index skips faults that cannot match a call, and never skips a matching fault."""

from itertools import product

from mockdriver.faults.fault_model import FaultModel
from mockdriver.faults.index import FaultIndex
from mockdriver.faults.matching import compile_fault
from mockdriver.faults.targets import cloud_call


def matcher(disk):
    fault = FaultModel(cloud_api="attach", node_id="i-1", request={"disk": disk}, code="INTERNAL")
    return compile_fault(fault)[0]


def attach(disk):
    return cloud_call("attach", {"instance": "i-1", "disk": disk})


def test_fault_index_returns_every_matching_fault():
    words = ["".join(word) for size in range(4) for word in product("ab*?\\", repeat=size)]
    matchers = list(map(matcher, words))
    index = FaultIndex(matchers)
    for call in map(attach, words):
        matches = [
            position
            for position, item in enumerate(matchers)
            if all(condition.is_met(call) for condition in item.conditions)
        ]
        assert [position for position in index.candidates(call) if position in matches] == matches


def test_faults_are_indexed_by_their_least_common_literal():
    index = FaultIndex(list(map(matcher, ["vol-1", "vol-2", "vol*-2", "vol*-3", "*"])))
    assert index.candidates(attach("vol-2")) == [1, 2, 4]
