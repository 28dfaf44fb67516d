"""Numeric comparisons in fault conditions and call filters."""

import json

import pytest

from csi_spec import csi_pb2
from mockdriver.faults.comparison import is_comparison
from mockdriver.journal.contradictions import contradictions
from mockdriver.journal.filters import CallFilter
from mockdriver.scenario.loader import loads
from mockdriver.validation.errors import InvalidInput, ScenarioErrors
from tests.driver.scenario_driver import ScenarioDriver

SIZE, GIB = "capacity_range.required_bytes", 1 << 30


def failing(request):
    fault = {"rpc": "CreateVolume", "request": request, "code": "OUT_OF_RANGE"}
    return ScenarioDriver(text=json.dumps({"scenario": "s", "faults": [fault]}))


@pytest.mark.parametrize(
    ("text", "expected"),
    [
        (">10Gi", [1]),
        (">= 10Gi", [0, 1]),
        ("<10Gi", [-1]),
        ("<=10737418240", [-1, 0]),
        (">=10Gi, <=10Gi", [0]),
        ("10Gi", [0]),
    ],
)
def test_faults_their_exports_and_filters_select_the_same_sizes(text, expected):
    original = failing({SIZE: text})
    exported = ScenarioDriver(text=original.control("State.ExportScenario").yaml)
    for driver in (original, exported):
        codes = {
            n: driver.create(f"v{n}", capacity_range={"required_bytes": 10 * GIB + n}).code
            for n in (-1, 0, 1)
        }
        assert [n for n, code in codes.items() if code == "OUT_OF_RANGE"] == expected
        assert driver.create("no-size").code == "OK"
        calls = CallFilter(request={SIZE: text}).matching(driver.driver.journal.entries())
        assert [call.code for call in calls] == ["OUT_OF_RANGE"] * len(expected)


def test_an_upper_bound_includes_the_smallest_integer():
    driver = failing({SIZE: "<0"})
    assert driver.create("v", capacity_range={"required_bytes": -(2**63)}).code == "OUT_OF_RANGE"


def test_a_string_field_is_still_matched_literally():
    driver = failing({"parameters.iops": ">10"})
    assert driver.create("a", parameters={"iops": "11"}).code == "OK"
    assert driver.create("b", parameters={"iops": ">10"}).code == "OUT_OF_RANGE"


def test_an_unquoted_comparison_is_explained():
    fault = "scenario: s\nfaults:\n- rpc: ListVolumes\n  code: ABORTED\n  request:"
    (warning,) = loads(f"{fault}\n    max_entries: >5\n").warnings
    assert "quote a comparison" in warning.text
    for request in ("\n    max_entries: >=5", " {max_entries: >5}"):
        with pytest.raises(ScenarioErrors, match="quote values that start with"):
            loads(fault + request)


def test_an_unquoted_path_with_a_wildcard_is_explained():
    with pytest.raises(ScenarioErrors, match="quote a field path"):
        loads("faults: [{rpc: ListVolumes, reply: {entries[*].status: null}}]")


def test_a_wrapped_integer_in_a_response_can_be_compared():
    driver = ScenarioDriver(capacity_gib=5)
    driver.call("GetCapacity")
    (call,) = driver.driver.journal.entries()
    assert CallFilter(response={"maximum_volume_size": ">4Gi"}).matches(call)
    assert not CallFilter(response={"maximum_volume_size": ">5Gi"}).matches(call)


@pytest.mark.parametrize("text", [">", ">=", ">ten", ">10GiBs", ">1,", ">1,2", ">5,<6", "<>1"])
def test_a_malformed_or_impossible_comparison_is_rejected(text):
    with pytest.raises(InvalidInput):
        CallFilter(request={SIZE: text})


@pytest.mark.parametrize(
    ("first", "second", "count"),
    [
        (">1Gi", "<2Gi", 0),
        (">1Gi", ">2Gi", 0),
        (">1Gi", ">1Gi", 0),
        (">=1Gi", "<=1Gi", 0),
        (">1Gi", "2Gi", 0),
        (">1Gi", "2*", 0),
        (">1Gi", "<=1Gi", 1),
        ("<1Gi", ">1Gi", 1),
        (">1Gi", "1Gi", 1),
        (">1Gi", "", 1),
    ],
)
def test_only_comparisons_that_exclude_each_other_are_contradictions(first, second, count):
    call_filter = CallFilter(request={SIZE: first, "capacityRange.requiredBytes": second})
    assert len(list(contradictions(call_filter.conditions))) == count


def test_an_unset_oneof_does_not_contradict_another_field_of_its_message():
    request = {"volume_capability.access_mode": "*", "volume_capability.access_type": ""}
    assert not list(contradictions(CallFilter(request=request).conditions))


def test_deprecated_is_comparison_rejects_a_plain_number():
    field = csi_pb2.ListVolumesRequest.DESCRIPTOR.fields_by_name["max_entries"]
    with pytest.warns(DeprecationWarning, match="is_comparison"):
        assert not is_comparison(field, "3")
