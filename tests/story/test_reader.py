"""Parsing of story steps: CO steps become models, and all others become control API requests."""

from __future__ import annotations

import pytest

from mockdriver.control.services import DESCRIPTORS
from mockdriver.story.control_verbs import RPCS
from mockdriver.story.load import loads
from mockdriver.story.model import Comparison, Expect, Step
from mockdriver.story.reader import VERBS
from tests.scenario.samples import EVERY_VERB, WORKED_EXAMPLE, errors_of

CLOUD = """\
scenario: x
cloud:
  zones: [z]
  instance_types: {small: {slots: 2}}
  instances: [{id: i-a, type: small}]
story:
"""


def steps_of(*lines: str) -> tuple[Step, ...]:
    return loads(CLOUD + "".join(f"  - {line}\n" for line in lines)).story


def test_kep_example_is_parsed_into_steps_with_source_positions() -> None:
    story = loads(WORKED_EXAMPLE).story
    assert [(step.verb, step.line, step.column) for step in story] == [
        ("register", 28, 5),
        ("publish", 30, 5),
        ("detach", 32, 5),
        ("refresh", 33, 5),
    ]
    assert story[0].expect == Expect(
        max_volumes_per_node=23, published_volumes=10, effective_limit=21
    )
    assert story[1].expect.codes == {"OK": 13, "RESOURCE_EXHAUSTED": 1}
    assert story[1].arguments.access_mode == "SINGLE_NODE_WRITER"


def test_every_unary_control_rpc_can_be_used_as_a_story_step() -> None:
    names = {method.name for service in DESCRIPTORS.values() for method in service.methods}
    assert {method.name for method in RPCS.values()} == names - {"WatchCalls"}
    assert set(RPCS) <= set(VERBS)
    assert {"add_instance", "list_apis", "get_node_info", "advance_clock"} <= set(RPCS)


CALLS = {
    "advance: 1m30s": 'advance_clock by: "90s"',
    "advance: 0": 'advance_clock by: "0s"',
    "advance_clock: {by: 5s}": 'advance_clock by: "5s"',
    "attach: {instance: i-a, disk: d}": 'attach instance: "i-a" disk: "d" wait: true',
    "terminate_instance: {instance: i-a}": 'remove_instance id: "i-a"',
    "add_instance: {id: j, network_interfaces: 2, attached: 1}": (
        'add_instance id: "j" network_interface_count: 2 attached: "j-attached-1"'
    ),
    "add_instance_type: {name: t, slots: 5}": (
        'add_instance_type instance_type { name: "t" slots: 5 }'
    ),
    "edit_instance_type: {type: small, slots: null, boot_disk_uses_slot: false}": (
        'change_instance_type name: "small" boot_disk_uses_slot: false no_slots: true'
    ),
    "edit_instance_type: {type: small, instance: i-a}": 'change_instance id: "i-a" type: "small"',
    "set_quota: {attach: {burst: 5, per_second: 0.5}, detach: {}}": (
        'set_quota api: "attach" quota { burst: 5 per_second: 0.5 }; '
        'set_quota api: "detach" quota { }'
    ),
    "set_quota: {api: attach, delay: 1s}": 'set_quota api: "attach" quota { delay: "1s" }',
    "release:": "release; release_barrier",
    "release: {barrier: b, calls: 2}": 'release_barrier barrier: "b" calls: 2',
    "clear_faults: {name: a}": 'delete_fault name: "a"',
    "restart_driver:": "restart_driver",
    "add_fault: {rpc: Probe, code: 8, calls: 2, before: a}": (
        'create_fault fault { rpc: "Probe" calls: "2" code: "RESOURCE_EXHAUSTED" } before: "a"'
    ),
    "add_fault: {rpc: NodeGetInfo, reply: {node_id: a}}": (
        'create_fault fault { rpc: "NodeGetInfo" reply { key: "node_id" value: "\\"a\\"" } }'
    ),
    "hold: {rpc: Probe}": 'create_fault fault { rpc: "Probe" hold: "Probe" }',
    "wait_for_calls: {barrier: b, count: 3}": 'wait_for_held barrier: "b" calls: 3',
    "wait_for_calls: {code: '!aborted', request: {readonly: true}}": (
        'wait_for_calls filter { code: "!aborted" request { key: "readonly" value: "true" } }'
    ),
}


@pytest.mark.parametrize("step", CALLS)
def test_step_translates_to_control_api_requests(step: str) -> None:
    (parsed,) = steps_of(step)
    actual = [
        f"{verb} {' '.join(str(message).split())}".strip() for verb, message in parsed.requests
    ]
    assert "; ".join(actual) == CALLS[step]


@pytest.mark.parametrize(
    "step",
    [
        "refresh: {node: i-b}",
        'publish: {node: "", volume: ""}',
        "unpublish: {node: i-b, volume: v}",
        "delete_volume: {volume: nowhere}",
        "release: {disk: anything}",
        'create_volume: {name: "", zone: nowhere, required_bytes: -1}',
        "{attach: {instance: i-b, disk: d}, expect: {error: InstanceNotFound}}",
        "{terminate_instance: {instance: i-b}, expect: {code: NOT_FOUND}}",
        "{edit_instance_type: {type: big, slots: 1}, expect: {error: InstanceTypeNotFound}}",
        "{add_instance: {id: i-b, zone: nowhere}, expect: {error: ZoneNotFound}}",
        "list_instances: {type: big}",
        "{attach: {instance: i-b, count: 2}, expect: {error: InstanceNotFound}}",
    ],
)
def test_steps_that_test_errors_may_use_unknown_names(step: str) -> None:
    assert steps_of(step)


def test_node_names_are_checked_in_a_large_cloud() -> None:
    text = "scenario: x\ncloud: {instances: {count: 5000, id: 'i-{n}'}}\nstory:\n"
    assert errors_of(f"{text}  - register: {{node: i-5000}}\n") == []
    (line,) = errors_of(f"{text}  - register: {{node: i-5001}}\n")
    assert 'unknown instance "i-5001"' in line


def test_background_step_and_its_collect_step_share_a_name() -> None:
    story = steps_of(
        "refresh: {node: i-a, wait: false, as: one}",
        "refresh: {node: i-a, wait: false}",
        "collect: {step: one}",
        "collect:",
        "refresh: {node: i-a, wait: false, as: one}",
        "{collect: , expect: {max_volumes_per_node: 2}}",
        "refresh: {node: i-a}",
    )

    names = [step.background_name for step in story]
    assert names[0] == names[2] == names[4] == names[5] == "one"
    assert names[1] == names[3] != ""
    assert names[6] == ""


@pytest.mark.parametrize("code", ["RESOURCE_EXHAUSTED", "ResourceExhausted", "8"])
def test_expect_accepts_every_status_code_spelling(code: str) -> None:
    (step,) = steps_of(f"{{publish: {{node: i, volume: v}}, expect: {{{code}: 3}}}}")
    assert step.expect.codes == {"RESOURCE_EXHAUSTED": 3}
    (step,) = steps_of(f"{{publish: {{node: i, volume: v}}, expect: {{code: {code}}}}}")
    assert step.expect.code == "RESOURCE_EXHAUSTED"


def test_null_expectation_is_ignored_except_for_effective_limit() -> None:
    (step,) = steps_of("{refresh: {node: i}, expect: {effective_limit: , node_id: , OK: }}")
    assert step.expect.data() == {"effective_limit": None}


@pytest.mark.parametrize(
    ("text", "comparison", "holds", "fails"),
    [
        ("5", Comparison("==", 5), [5], [4, 6]),
        ('"<= 5"', Comparison("<=", 5), [4, 5], [6]),
        ('"<5"', Comparison("<", 5), [4], [5, 6]),
        ('">= 5"', Comparison(">=", 5), [5, 6], [4]),
        ('"> 5"', Comparison(">", 5), [6], [4, 5]),
    ],
)
def test_expected_call_counts_accept_comparison_operators(
    text: str, comparison: Comparison, holds: list[int], fails: list[int]
) -> None:
    (step,) = steps_of(f"{{refresh: {{node: i}}, expect: {{cloud_calls: {{attach: {text}}}}}}}")
    assert step.expect.cloud_calls == {"attach": comparison}
    assert all(comparison.holds(number) for number in holds)
    assert not any(comparison.holds(number) for number in fails)


def test_sample_story_uses_every_story_verb() -> None:
    assert len({step.verb for step in loads(EVERY_VERB).story}) == 24
