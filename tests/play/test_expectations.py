"""A wrong expectation is found, whatever it is about, and its mismatch tells both sides."""

from __future__ import annotations

import pytest

from tests.play.stories import mismatches

BOOT_DISK_ONLY = "register: {node: i-1}"

WRONG = {
    "max_volumes_per_node: 5": "max_volumes_per_node is 4, expected 5",
    "effective_limit: null": "effective_limit is 3, expected unset",
    "published_volumes: 0": "published_volumes is 1 [vol-boot], expected 0",
    "published_volumes: []": "published_volumes also contains 1 [vol-boot]",
    "published_volumes: [vol-boot, vol-2]": "published_volumes is missing 1 [vol-2]",
    "accessible_topology: {a: b}": (
        "accessible_topology is {topology.mock.csi.example.com/region: region-1, "
        "topology.mock.csi.example.com/zone: a}, expected {a: b}"
    ),
    "code: NOT_FOUND": "codes are OK: 1, expected NOT_FOUND: 1",
    "OK: 0": "codes are OK: 1, expected none",
    "OK: 2": "codes are OK: 1, expected OK: 2",
    "cloud_calls: {describe_instances: 2}": "1 call to describe_instances, expected == 2",
    'cloud_calls: {attach: "> 0"}': "0 calls to attach, expected > 0",
}


def test_a_wrong_expectation_is_a_mismatch_that_tells_both_sides() -> None:
    steps = "\n".join(f"- {BOOT_DISK_ONLY}\n  expect: {{{expect}}}" for expect in WRONG)
    assert mismatches(steps) == {number: [text] for number, text in enumerate(WRONG.values(), 1)}


FULL = "(instance 'i-1' has no free slot (4 of 4 in use))"
REFUSED = [
    (
        "refresh: {node: i-none}",
        "{}",
        "codes are NOT_FOUND: 1, expected OK: 1 (instance 'i-none' does not exist)",
    ),
    (
        "publish: {node: i-1, count: 4}",
        "{OK: 3}",
        f"codes are OK: 3, RESOURCE_EXHAUSTED: 1, expected OK: 3 {FULL}",
    ),
    (
        "create_volume: {name: data}",
        "{volume_id: vol-7}",
        "volume_id is vol-00000001, expected vol-7",
    ),
    (
        "attach: {instance: i-1, count: 1}",
        "{error: SlotsExhausted}",
        "the cloud error is none, expected SlotsExhausted",
    ),
    (
        "attach: {instance: i-1, count: 4}",
        "{error: AlreadyAttached}",
        f"the cloud error is SlotsExhausted, expected AlreadyAttached {FULL}",
    ),
    (
        "attach: {instance: i-1, count: 4}",
        "{OK: 1}",
        f"codes are RESOURCE_EXHAUSTED: 1, expected OK: 1 {FULL}",
    ),
]


@pytest.mark.parametrize(("step", "expect", "mismatch"), REFUSED)
def test_a_mismatch_tells_why_it_was_refused(step: str, expect: str, mismatch: str) -> None:
    assert mismatches(f"- {step}\n  expect: {expect}") == {1: [mismatch]}


def test_all_mismatches_of_a_step_are_told() -> None:
    steps = """
        - register: {node: i-1}
          expect: {code: OK, max_volumes_per_node: 1, effective_limit: 1, published_volumes: [x]}
    """

    assert mismatches(steps) == {
        1: [
            "max_volumes_per_node is 4, expected 1",
            "published_volumes is missing 1 [x]",
            "published_volumes also contains 1 [vol-boot]",
            "effective_limit is 3, expected 1",
        ]
    }


def test_an_answer_that_failed_has_no_fields() -> None:
    steps = """
        - refresh: {node: i-none}
          expect: {code: NOT_FOUND, max_volumes_per_node: 0, effective_limit: null}
    """

    assert mismatches(steps) == {
        1: [
            "the response has no max_volumes_per_node, expected 0",
            "the response has no effective_limit, expected unset",
        ]
    }


def test_a_step_that_fails_does_not_end_the_story() -> None:
    steps = """
        - refresh: {node: i-none}
        - refresh: {node: i-1}
        - refresh: {node: i-none}
    """

    assert list(mismatches(steps)) == [1, 3]


def test_long_lists_are_cut_in_a_mismatch() -> None:
    found = mismatches(
        "- refresh: {node: i-1}\n  expect: {published_volumes: 1}",
        "{instances: [{id: i-1, attached: 500}]}",
    )

    assert found == {
        1: [
            (
                "published_volumes is 500 "
                "[i-1-attached-1, i-1-attached-10, i-1-attached-100, …], expected 1"
            )
        ]
    }


@pytest.mark.parametrize("expect", ["{code: RESOURCE_EXHAUSTED}", "{RESOURCE_EXHAUSTED: 1}"])
def test_a_refusal_of_the_cloud_can_be_expected_by_the_code_that_it_becomes(expect: str) -> None:
    assert mismatches(f"- attach: {{instance: i-1, count: 4}}\n  expect: {expect}") == {}


@pytest.mark.parametrize("expect", ["{code: OK}", "{OK: 1}"])
def test_an_out_of_band_step_that_is_done_can_be_expected_as_ok(expect: str) -> None:
    assert mismatches(f"- attach: {{instance: i-1, count: 1}}\n  expect: {expect}") == {}


def test_an_empty_publish_context_can_be_expected() -> None:
    step = "- publish: {node: i-1, count: 1}\n  expect: {publish_context: {}}"
    assert mismatches(step) == {}
