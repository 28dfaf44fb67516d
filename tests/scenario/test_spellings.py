"""Alternative spellings of scenario keys and values mean the same as the canonical ones.

None of them is silently read as something else.
"""

import pytest

from mockdriver.play import play
from mockdriver.story.load import loads
from tests.scenario.samples import errors_of

HEAD = "scenario: x\ncloud: {instances: [{id: i-1, attached: [d]}]}\n"
CAPABILITIES = "volumeCapabilities: [{mount: {}, accessMode: {mode: SINGLE_NODE_WRITER}}]"


def failures(text):
    results = list(play(loads(HEAD + text)))
    assert results
    return [(result.step.line, result.mismatches) for result in results if not result.passed]


def disk(fields):
    return loads(f"scenario: x\ncloud: {{disks: [{{id: d, {fields}}}]}}").start.store.disks["d"]


@pytest.mark.parametrize("size", ["'1536'", "1536Gi", "1.5Ti", "1536 GiB", "0x600", "1.536e+03"])
def test_size_accepts_every_notation(size):
    assert disk(f"sizeGiB: {size}").size_gib == 1536


@pytest.mark.parametrize(("true", "false"), [("yes", "No"), ("ON", "off"), ("'true'", "'False'")])
def test_boolean_accepts_every_spelling(true, false):
    assert (disk(f"boot: {true}").boot, disk(f"boot: {false}").boot) == (True, False)


def test_user_keys_and_values_are_not_rewritten():
    tags = disk("x-note: a, tags: {x-id: 007, camelCase: True, v: 1.10, n: 5}").tags
    assert tags == {"x-id": "007", "camelCase": "True", "v": "1.10", "n": "5"}
    assert {type(value) for value in tags.values()} == {str}


@pytest.mark.parametrize(
    ("step", "canonical"),
    [
        (
            "addDisk: {id: 007, sizeGiB: 1Ti, boot: on}",
            "add_disk: {id: '007', size_gib: 1024, boot: true}",
        ),
        ("advance: 1500us", "advance: 1.5ms"),
        ("advance: .5h0m0s", "advance: 30m"),
        (
            "setQuota: {createDisk: {maxIds: '5'}, attach: }",
            "set_quota: {api: create_disk, max_ids: 5}",
        ),
        ("hold: {rpc: /csi.v1.Identity/Probe}", "hold: {rpc: Probe}"),
        ("call: {rpc: csi.v1.Identity.Probe}", "call: {rpc: Probe}"),
        ("create_volume: {requiredBytes: 1.5G}", "create_volume: {required_bytes: 1500000000}"),
        ("release: {barrier: }", "release:"),
    ],
)
def test_alternative_step_syntax_parses_like_the_canonical_form(step, canonical):
    first, second = loads(f"{HEAD}story:\n- {step}\n- {canonical}").story
    assert (first.arguments, first.requests) == (second.arguments, second.requests)


@pytest.mark.parametrize(
    ("text", "error"),
    [
        ("cloud: {disks: [{id: d, size_gib: 10G}]}", "a whole number of GiB, such as 10Gi"),
        ("cloud: {disks: [{id: d, size_gib: 10gi}]}", "one of the units k, M"),
        ("cloud: {disks: [{id: d, size_gib: true}]}", "an integer"),
        ("cloud: {disks: [{id: d, size_gib: 1, sizeGiB: 2}]}", "another spelling"),
        ("cloud: {instanceTypes: {t: {slot: 1}}}", "2:29: cloud.instanceTypes.t.slot: unknown key"),
        ("faults: [{rpc: Probe, delay: 5}]", "a duration with a unit"),
        ("faults: [{rpc: /csi.v1.Node/Probe, delay: 5s}]", "unknown RPC"),
    ],
)
def test_ambiguous_key_or_value_in_a_scenario_is_an_error(text, error):
    (line,) = errors_of(f"scenario: x\n{text}")
    assert error in line


def test_request_matchers_compare_values_according_to_the_field_type():
    assert not failures(f"""
x-match: &match
  rpc: /csi.v1.Controller/*
  request: {{parameters.mode: 0755, parameters.v: 1.10, capacityRange.requiredBytes: 1Gi}}
faults: [{{<<: *match, code: Internal}}]
story:
- call:
    rpc: CreateVolume
    request:
      name: 1
      parameters: {{mode: "0755", v: "1.10"}}
      capacityRange: {{requiredBytes: 1073741824}}
      {CAPABILITIES}
  expect: {{code: INTERNAL}}
- {{calls: *match, expect: {{count: 1}}}}
- {{calls: {{rpc: /csi.v1.Node/*}}, expect: {{count: 0}}}}
- publish: {{node: i-1, count: "1", readonly: yes}}
- {{calls: {{request: {{readonly: On}}}}, expect: {{count: 1}}}}
""")


def test_published_volume_ids_alias_works_in_expectations_overrides_and_filters():
    assert not failures("""
story:
- {refresh: {node: i-1}, expect: {published_volume_ids: [d]}}
- add_fault: {rpc: ControllerGetNodeInfo, reply: {published_volume_ids: [007, 8]}}
- {refresh: {node: i-1}, expect: {published_volumes: ["007", "8"]}}
- {calls: {response: {"published_volume_ids[*]": 007}}, expect: {count: 1}}
""")


def test_a_fault_with_probability_zero_never_triggers():
    fault = "add_fault: {rpc: Probe, code: INTERNAL, probability: 0}"
    assert not failures(f"story: [{fault}, call: {{rpc: Probe}}]")


@pytest.mark.parametrize(
    "text",
    [
        "faults: [{rpc: '*', node_id: NODE, delay: 1s}]",
        "faults: [{cloud_api: attach, request: {instance: NODE}, delay: 1s}]",
        "story: [hold: {rpc: NodeGetInfo, nodeId: NODE*}]",
    ],
)
def test_unknown_node_in_a_fault_causes_a_notice(text):
    assert "unknown node" not in str(loads(HEAD + text.replace("NODE", "i-1")).notices)
    loaded = loads(HEAD + text.replace("NODE", "i-2"))
    assert 'unknown node "i-2' in str(loaded.notices[-1])
    assert loaded.warnings == ()


@pytest.mark.parametrize(
    "text",
    [
        "story: [calls: {request: {node_id: NODE}, never: true}]",
        "story: [calls: {in_this_order: [node_id: NODE]}]",
        "story: [{register: {node: i-1}, expect: {node_id: NODE}}]",
    ],
)
def test_unknown_node_in_a_scenario_causes_a_warning(text):
    assert loads(HEAD + text.replace("NODE", "i-1")).warnings == ()
    (warning,) = loads(HEAD + text.replace("NODE", "i-2")).warnings
    assert 'unknown node "i-2' in str(warning)


def test_a_fault_may_name_a_node_that_the_story_adds():
    text = "faults: [{rpc: '*', node_id: i-2, delay: 1s}]\nstory: [add_instance: {id: i-2}]"
    assert "unknown node" not in str(loads(HEAD + text).notices)
