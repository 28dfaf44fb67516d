"""CreateVolume parameters: parsing `max_attachments`, and comparing parameters on a retry."""

from __future__ import annotations

import pytest

from csi_spec import csi_pb2
from mockdriver.driver.new_volumes import MANY_ATTACHMENTS, read_max_attachments
from mockdriver.driver.parameters import disk_facts, find_rejection, rejection_reason
from mockdriver.request_errors import InvalidField
from mockdriver.scenario.parameter_rules import ParameterRules, Rejection
from tests.driver.small_driver import Mode, SmallDriver, assert_ok, capability

MULTI_WRITER = [capability(Mode.MULTI_NODE_MULTI_WRITER)]


def small_driver() -> SmallDriver:
    driver = SmallDriver()
    for name in ("i-1", "i-2", "i-3"):
        driver.region.add_instance(name)
    return driver


# -------------------------------------------------------------------------------- max_attachments


@pytest.mark.parametrize(
    ("value", "many_nodes", "expected"),
    [
        (None, False, 1),
        (None, True, MANY_ATTACHMENTS),
        ("1", False, 1),
        ("7", False, 7),
        ("2", True, 2),
        ("1000000", True, 1_000_000),
        ("0000003", False, 3),
    ],
)
def test_max_attachments_comes_from_the_parameter_or_the_access_modes(
    value: str | None, many_nodes: bool, expected: int
) -> None:
    parameters = {} if value is None else {"max_attachments": value}
    assert read_max_attachments(parameters, many_nodes, ParameterRules()) == expected


@pytest.mark.parametrize(
    "value",
    ["", " 2", "2 ", "+2", "-2", "2.0", "1e3", "0x2", "two", "²", "\u0662", "12345678", "2\n"],
)
def test_max_attachments_must_be_an_integer(value: str) -> None:
    with pytest.raises(InvalidField) as error:
        read_max_attachments({"max_attachments": value}, False, ParameterRules())
    assert str(error.value) == (f"parameters[max_attachments]: must be an integer, got {value!r}")


# ------------------------------------------------------------------------------------------ retries


@pytest.mark.parametrize(
    ("first", "second", "code"),
    [
        ({}, {}, "OK"),
        ({"a": "1"}, {"a": "1"}, "OK"),
        ({"a": "1", "b": "2"}, {"b": "2", "a": "1"}, "OK"),
        ({"max_attachments": "1"}, {}, "ALREADY_EXISTS"),
        ({}, {"max_attachments": "1"}, "ALREADY_EXISTS"),
        ({"a": "1"}, {"a": "2"}, "ALREADY_EXISTS"),
        ({"a": "1"}, {"a": "1", "b": ""}, "ALREADY_EXISTS"),
        ({"a": "1"}, {"A": "1"}, "ALREADY_EXISTS"),
        ({}, {"max_attachments": "x"}, "INVALID_ARGUMENT"),
    ],
)
def test_create_retry_requires_identical_parameters(
    first: dict[str, str], second: dict[str, str], code: str
) -> None:
    driver = small_driver()
    assert_ok(driver.create("pvc-1", parameters=first))
    assert driver.create("pvc-1", parameters=second).code == code


# --------------------------------------------------------------------------------------- rejections


@pytest.mark.parametrize(("disk_type", "source"), [(None, ""), ("ssd", "volume")])
def test_rejection_can_depend_on_the_disk_type_and_the_source(disk_type, source) -> None:
    rejection = Rejection(when={"$disk_type": disk_type or "", "$source": source}, reason="no")
    facts = disk_facts(disk_type, 1, None) | {"$source": source}
    assert find_rejection([rejection], MULTI_WRITER, facts) == rejection

    request = csi_pb2.CreateVolumeRequest(
        volume_capabilities=MULTI_WRITER, volume_content_source={source: {}} if source else None
    )
    with pytest.deprecated_call():
        assert rejection_reason([rejection], request, disk_type) == "no"
