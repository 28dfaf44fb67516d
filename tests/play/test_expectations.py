"""Each kind of unmet expectation is reported with the actual and the expected value."""

from __future__ import annotations

import pytest

from tests.play.stories import mismatches

BOOT_DISK_ONLY = "register: {node: i-1}"

UNMET_EXPECTATIONS = {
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


def test_mismatch_shows_the_actual_and_expected_values() -> None:
    steps = "\n".join(
        f"- {BOOT_DISK_ONLY}\n  expect: {{{expect}}}" for expect in UNMET_EXPECTATIONS
    )
    assert mismatches(steps) == {
        number: [message] for number, message in enumerate(UNMET_EXPECTATIONS.values(), 1)
    }


NO_FREE_SLOT = "(instance 'i-1' has no free slot (4 of 4 in use))"
MISMATCH_CASES = [
    (
        "refresh: {node: i-none}",
        "{}",
        "codes are NOT_FOUND: 1, expected OK: 1 (instance 'i-none' does not exist)",
    ),
    (
        "publish: {node: i-1, count: 4}",
        "{OK: 3}",
        f"codes are OK: 3, RESOURCE_EXHAUSTED: 1, expected OK: 3 {NO_FREE_SLOT}",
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
        f"the cloud error is SlotsExhausted, expected AlreadyAttached {NO_FREE_SLOT}",
    ),
    (
        "attach: {instance: i-1, count: 4}",
        "{OK: 1}",
        f"codes are RESOURCE_EXHAUSTED: 1, expected OK: 1 {NO_FREE_SLOT}",
    ),
]


@pytest.mark.parametrize(("step", "expect", "mismatch"), MISMATCH_CASES)
def test_mismatch_includes_the_error_message_of_a_failed_step(
    step: str, expect: str, mismatch: str
) -> None:
    assert mismatches(f"- {step}\n  expect: {expect}") == {1: [mismatch]}


def test_all_mismatches_of_a_step_are_reported() -> None:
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


def test_expecting_response_fields_of_a_failed_call_fails_the_step() -> None:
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


def test_story_continues_after_a_failed_step() -> None:
    steps = """
        - refresh: {node: i-none}
        - refresh: {node: i-1}
        - refresh: {node: i-none}
    """

    assert list(mismatches(steps)) == [1, 3]


def test_long_lists_are_truncated_in_a_mismatch() -> None:
    failures = mismatches(
        "- refresh: {node: i-1}\n  expect: {published_volumes: 1}",
        "{instances: [{id: i-1, attached: 500}]}",
    )

    assert failures == {
        1: [
            (
                "published_volumes is 500 "
                "[i-1-attached-1, i-1-attached-10, i-1-attached-100, …], expected 1"
            )
        ]
    }


@pytest.mark.parametrize("expect", ["{code: RESOURCE_EXHAUSTED}", "{RESOURCE_EXHAUSTED: 1}"])
def test_cloud_error_can_be_expected_by_its_status_code(expect: str) -> None:
    assert mismatches(f"- attach: {{instance: i-1, count: 4}}\n  expect: {expect}") == {}


@pytest.mark.parametrize("expect", ["{code: OK}", "{OK: 1}"])
def test_successful_out_of_band_step_matches_ok(expect: str) -> None:
    assert mismatches(f"- attach: {{instance: i-1, count: 1}}\n  expect: {expect}") == {}


def test_empty_publish_context_can_be_expected() -> None:
    step = "- publish: {node: i-1, count: 1}\n  expect: {publish_context: {}}"
    assert mismatches(step) == {}
