"""Parsing and validation of the `faults` section of a scenario."""

from __future__ import annotations

import json
import re
from typing import Any

import pytest
from hypothesis import given, settings
from hypothesis import strategies as st

from mockdriver.durations import format_duration, parse_duration
from mockdriver.faults.fault_model import FaultModel, fault_to_dict
from mockdriver.faults.matching import compile_fault
from mockdriver.scenario.loader import loads
from mockdriver.validation.errors import InvalidInput, raise_if_any
from mockdriver.validation.models import validate
from tests.faults.calls import make_fault
from tests.scenario.samples import EVERY_VERB, WORKED_EXAMPLE, errors_of
from tests.seeds import examples


def faults_of(*lines: str) -> tuple[FaultModel, ...]:
    return loads("scenario: x\nfaults:\n" + "".join(f"  - {line}\n" for line in lines)).faults


def fault_errors(*lines: str) -> list[str]:
    return errors_of("scenario: x\nfaults:\n" + "".join(f"  - {line}\n" for line in lines))


# ------------------------------------------------------------------------------------------ parsing


def test_every_fault_key_is_parsed_from_a_scenario() -> None:
    (fault,) = faults_of(
        "{name: a, rpc: CreateVolume, request: {capacity_range.limit_bytes: 5, "
        'volume_capabilities.0.mount.fs_type: "ext?"}, calls: 2-3, times: 1, probability: 0.5, '
        "seed: -7, when: after, code: ABORTED, message: m, details: [{'@type': google.rpc.Help}], "
        "delay: 1m30s, hold: gate, lifetime: 1h, enabled: false}"
    )
    assert fault == make_fault(
        name="a",
        rpc="CreateVolume",
        request={
            "capacity_range.limit_bytes": "5",
            "volume_capabilities.0.mount.fs_type": "ext?",
        },
        calls="2-3",
        times=1,
        probability=0.5,
        seed=-7,
        when="after",
        code="ABORTED",
        message="m",
        details=({"@type": "google.rpc.Help"},),
        delay_seconds=90.0,
        hold="gate",
        lifetime_seconds=3600.0,
        enabled=False,
    )


@pytest.mark.parametrize("text", [WORKED_EXAMPLE, EVERY_VERB])
def test_fault_serialization_round_trips(text: str) -> None:
    faults = loads(text).faults
    written = json.dumps({"scenario": "x", "faults": [fault_to_dict(fault) for fault in faults]})
    assert loads(written).faults == faults


@settings(max_examples=examples(100))
@given(st.floats(0, 8760 * 3600).map(lambda seconds: round(seconds, 9)))
def test_duration_formatting_round_trips(seconds: float) -> None:
    assert parse_duration(format_duration(seconds)) == seconds


# ------------------------------------------------------------------------------------------- errors


def test_unknown_request_field_gets_a_suggestion() -> None:
    assert fault_errors("{rpc: DeleteVolume, request: {volume: v}, code: ABORTED}") == [
        (
            '3:35: faults[0].request.volume: unknown DeleteVolumeRequest field "volume", '
            'did you mean "volume_id"?'
        )
    ]


def test_invalid_request_value_is_reported_at_its_field() -> None:
    assert fault_errors("{rpc: NodePublishVolume, request: {readonly: maybe}, code: ABORTED}") == [
        '3:40: faults[0].request.readonly: "maybe" is not allowed; expected true or false'
    ]


def test_duplicate_fault_name_is_rejected() -> None:
    assert fault_errors(
        "{name: a, rpc: Probe, code: ABORTED}", "{name: a, rpc: Probe, code: ABORTED}"
    ) == ['4:6: faults[1].name: another fault is already named "a"']


def test_more_than_1000_faults_are_rejected() -> None:
    many = ", ".join(["{rpc: Probe, code: ABORTED}"] * 1_001)
    assert errors_of(f"scenario: x\nfaults: [{many}]\n") == [
        "2:1: faults: the list has more than 1000 items, which is the limit"
    ]


_scalars = st.one_of(
    st.none(),
    st.booleans(),
    st.integers(-(2**70), 2**70),
    st.floats(),
    st.text(max_size=12),
    st.sampled_from(
        ("*", "Node*", "Probe", "CreateVolume", "attach", "OK", "ABORTED", "Throttled", "after")
    ),
    st.sampled_from(("first 2", "5s", "volume_capabilities[0].mount.fs_type", 'parameters["a"]')),
)
_values = st.recursive(
    _scalars,
    lambda inner: (
        st.lists(inner, max_size=3) | st.dictionaries(st.text(max_size=8), inner, max_size=3)
    ),
    max_leaves=5,
)
_paths = st.sampled_from(
    ("volume_id", "name", "parameters.a", "volume_capabilities[*].access_type", "x", "a..b", "disk")
)
_data = st.fixed_dictionaries(
    {},
    optional={
        **dict.fromkeys(("name", "rpc", "cloud_api", "node_id", "calls", "times"), _values),
        **dict.fromkeys(("probability", "seed", "when", "code", "message", "error"), _values),
        **dict.fromkeys(("delay", "hold", "no_answer", "exit", "lifetime", "enabled"), _values),
        "details": st.lists(st.dictionaries(st.sampled_from(("@type", "reason")), _values)),
        "request": st.dictionaries(_paths, _scalars) | _values,
        "reply": st.dictionaries(_paths | st.just("volume.accessible_topology"), _values) | _values,
    },
)


def validated_fault(data: dict[str, Any]) -> FaultModel:
    """Validate a fault as the control API does."""
    fault = validate(FaultModel, data)
    raise_if_any(compile_fault(fault)[1])
    return fault


@settings(max_examples=examples(100))
@given(_data)
def test_arbitrary_fault_data_round_trips_or_gives_readable_errors(data: dict[str, Any]) -> None:
    try:
        fault = validated_fault(data)
    except InvalidInput as error:
        for _, text in error.problems:
            assert str(text).isprintable()
            assert not re.search(r"NoneType|Traceback", str(text))
        return
    assert validated_fault(fault_to_dict(fault)) == fault
