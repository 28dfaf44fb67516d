"""The names of a story's volumes and snapshots work wherever an ID does."""

from __future__ import annotations

from collections import Counter
from random import Random

import pytest

from mockdriver.play import play
from mockdriver.story.load import loads
from tests.seeds import seeds

CREATE = "- create_volume: {name: data}\n"
SNAPSHOT = "- call: {rpc: CreateSnapshot, request: {name: data, source_volume_id: data}}\n"
FAULT = "{rpc: ControllerPublishVolume, request: {volume_id: data}, code: INTERNAL, times: 1}"
PUBLISH = "- publish: {node: i-1, volume: data}\n"
FAILS = PUBLISH + "  expect: {code: INTERNAL}\n"
DELETE = "- delete_volume: {volume: data}\n"

STORIES = {
    "control verbs": f"""{CREATE}
- attach: {{instance: i-1, disk: data}}
- {{refresh: {{node: i-1}}, expect: {{published_volumes: [data]}}}}
- get_attachment: {{instance: i-1, disk: data}}
- detach: {{instance: i-1, disk: data}}
- change_disk: {{id: data, size_gib: 20}}
- add_disk_snapshot: {{id: s, disk: data}}
- add_instance: {{id: i-3, published: [data]}}
- unpublish: {{node: i-3, count: 1}}
- remove_disk: {{id: data}}
{PUBLISH}  expect: {{code: NOT_FOUND}}
""",
    "snapshot with the name of a volume": f"""{CREATE}{SNAPSHOT}{PUBLISH}
- get_disk_snapshot: {{id: data}}
- add_fault: {{cloud_api: delete_snapshot, request: {{snapshot: data}}, code: INTERNAL, times: 1}}
- {{call: {{rpc: DeleteSnapshot, request: {{snapshotId: data}}}}, expect: {{code: INTERNAL}}}}
- remove_disk_snapshot: {{id: data}}
- calls: {{rpc: CreateSnapshot, response: {{snapshot.snapshot_id: data}}, exactly: 1}}
""",
    "group snapshot": f"""{CREATE}
- call: {{rpc: CreateVolumeGroupSnapshot, request: {{name: g, source_volume_ids: [data]}}}}
- calls: {{request: {{"source_volume_ids[0]": data}}, exactly: 1}}
- calls: {{response: {{group_snapshot.group_snapshot_id: g}}, exactly: 1}}
""",
    "filters after deletion": f"""{CREATE}{DELETE}
- calls: {{request: {{volume_id: data}}, exactly: 1}}
- calls:
    in_this_order: [{{response: {{volume.volume_id: data}}}}, {{request: {{volume_id: data}}}}]
- wait_for_calls: {{request: {{volume_id: data}}}}
""",
    "expected ID": f"{CREATE}  expect: {{volume_id: data}}\n" * 2,
    "fault after the volume": f"{CREATE}- add_fault: {FAULT}\n{FAILS}{PUBLISH}",
    "fault before the volume": f"- add_fault: {FAULT}\n{CREATE}{FAILS}{PUBLISH}",
    "scenario fault": f"""{CREATE}{FAILS}- reset:
- create_volume:
{CREATE}{FAILS}faults: [{FAULT}]""",
    "fault follows a new volume": f"{CREATE}- add_fault: {FAULT}\n{DELETE}{CREATE}{FAILS}",
    "exhausted fault stays so": f"{CREATE}- add_fault: {FAULT}\n{FAILS}{DELETE}{CREATE}{PUBLISH}",
    "fault keeps its lifetime": f"""
- add_fault: {FAULT.replace("times: 1", "lifetime: 10s")}
- advance: 8s
{CREATE}{FAILS}- advance: 3s
{PUBLISH}""",
    "reply of a fault": f"""
- add_fault: {{rpc: ControllerGetNodeInfo, reply: {{published_volume_ids: [data]}}}}
{CREATE}- {{refresh: {{node: i-1}}, expect: {{published_volumes: [vol-00000001]}}}}
""",
    "lost response": f"""
- add_fault: {{rpc: CreateVolume, when: after, code: UNAVAILABLE}}
{CREATE}  expect: {{code: UNAVAILABLE}}
{SNAPSHOT}{DELETE}- expect_no_leaks: {{ignore: [snapshot]}}
""",
    "restored state": f"{CREATE}- save_snapshot: s\n{DELETE}- restore_snapshot: s\n{PUBLISH}",
    "volume named like a node": """
- create_volume: {name: i-1}
- publish: {node: i-1, volume: i-1}
- call: {rpc: ControllerGetNodeInfo, request: {node_id: i-1}}
""",
}


def results(story, *, strict):
    header = "scenario: names\ncloud: {instances: [{id: i-1}]}\nstory:\n"
    return list(play(loads(header + story), strict=strict))


@pytest.mark.parametrize("name", STORIES)
def test_story_that_uses_names_in_place_of_ids_passes_in_strict_mode(name):
    steps = results(STORIES[name], strict=True)

    assert {item.step.line: item.mismatches for item in steps if not item.passed} == {}


def test_filter_warns_if_a_volume_name_was_reused():
    never = "- calls: {rpc: DeleteVolume, request: {volume_id: data}, never: true}"

    [warning] = results(CREATE + DELETE + CREATE + never, strict=False)[-1].warnings

    assert 'only the newest volume named "data" matches' in str(warning)


def test_reused_name_warns_only_if_the_filter_misses_calls():
    again = "- {name: deleted, advance: 1ms}\n" + CREATE + DELETE
    count = "- calls: {rpc: DeleteVolume, request: {volume_id: data}, exactly: 1, after: %s}\n"
    story = "- {name: start, advance: 1ms}\n" + CREATE + DELETE + again

    since_start, since_deleted = results(story + count % "start" + count % "deleted", strict=False)[
        -2:
    ]

    assert (len(since_start.warnings), len(since_deleted.warnings)) == (1, 0)


def test_name_selects_its_calls_after_a_reset_of_the_cloud():
    count = "- calls: {rpc: DeleteVolume, request: {volume_id: data}, exactly: 1}"

    assert results(f"{CREATE}{DELETE}- reset: {{parts: [Cloud]}}\n{count}", strict=True)[-1].passed


EVENTS = {
    "reset: {parts: [cloud]}": False,
    "reset: {parts: [cloud, driver]}": False,
    "restart_driver:": False,
    "reset:": True,
    "clear_calls:": True,
    "restore_snapshot: empty": True,
}
"""Steps that replace some state, and whether they clear the journal."""


@pytest.mark.parametrize("seed", seeds(40))
def test_filter_counts_the_calls_of_a_name_or_warns(seed):
    random = Random(seed)
    steps, deletions = ["save_snapshot: empty"], Counter()
    for _ in range(8):
        name = random.choice("abc")
        steps += [f"create_volume: {{name: {name}}}", f"delete_volume: {{volume: {name}}}"]
        deletions[name] += 1
        if random.random() < 0.6:
            event = random.choices(list(EVENTS), [6, 2, 1, 1, 1, 1])[0]
            steps.append(event)
            if EVENTS[event]:
                deletions.clear()
        name = random.choice("abc")
        conditions = f"rpc: DeleteVolume, request: {{volume_id: {name}}}"
        steps.append(f"calls: {{{conditions}, exactly: {deletions[name]}}}")

    played = results("".join(f"- {step}\n" for step in steps), strict=False)

    assert [item.step.line for item in played if not (item.passed or item.warnings)] == []
