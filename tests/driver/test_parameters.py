"""Parameters of CreateVolume: one has a meaning, all are remembered."""

from __future__ import annotations

import pytest

from mockdriver.driver.errors import InvalidField
from mockdriver.driver.new_volumes import MANY_ATTACHMENTS, read_max_attachments
from tests.driver.small_driver import Mode, SmallDriver, assert_ok, capability

MULTI_WRITER = [capability(Mode.MULTI_NODE_MULTI_WRITER)]


def small_driver() -> SmallDriver:
    driver = SmallDriver()
    for name in ("i-1", "i-2", "i-3"):
        driver.region.add_instance(name)
    return driver


# -------------------------------------------------------------------------------- max_attachments


@pytest.mark.parametrize(
    ("given", "many_nodes", "meant"),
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
def test_the_number_of_attachments_is_the_parameter_or_what_the_modes_need(
    given: str | None, many_nodes: bool, meant: int
) -> None:
    parameters = {} if given is None else {"max_attachments": given}
    assert read_max_attachments(parameters, many_nodes) == meant


@pytest.mark.parametrize(
    "given",
    ["", " 2", "2 ", "+2", "-2", "2.0", "1e3", "0x2", "two", "²", "\u0662", "12345678", "2\n"],
)
def test_a_number_of_attachments_is_a_whole_number(given: str) -> None:
    with pytest.raises(InvalidField) as refused:
        read_max_attachments({"max_attachments": given}, False)
    assert str(refused.value) == (f"parameters[max_attachments]: must be an integer, got {given!r}")


# -------------------------------------------------------------------------------- on volumes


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
def test_a_repeat_has_to_have_the_same_parameters(
    first: dict[str, str], second: dict[str, str], code: str
) -> None:
    driver = small_driver()
    assert_ok(driver.create("pvc-1", parameters=first))
    assert driver.create("pvc-1", parameters=second).code == code
