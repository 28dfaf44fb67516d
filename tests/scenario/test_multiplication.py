"""`count`, YAML aliases and templates repeat a value without repeating its cost.

Each large case runs in a process with limits on memory and CPU time. It needs a fraction of them if
the value is shared, and many times more if it is not.
"""

import json
import subprocess
import sys

import pytest

from mockdriver.cloud import Disk, DiskType, Instance, InstanceType
from mockdriver.cloud.errors import DiskTypeLimitExceeded
from mockdriver.runtime import VirtualRuntime
from mockdriver.scenario import report
from mockdriver.scenario.build import build
from mockdriver.scenario.cloud_data import cloud_data
from mockdriver.scenario.joining import ensure_instance
from mockdriver.story.load import loads
from tests.scenario.samples import errors_of

LOAD_AND_EXPORT = """
import resource, sys
resource.setrlimit(resource.RLIMIT_AS, (2**30, 2**30))
resource.setrlimit(resource.RLIMIT_CPU, (30, 30))
resource.setrlimit(resource.RLIMIT_CORE, (0, 0))
from mockdriver.scenario.cloud_data import cloud_data
from mockdriver.story.load import loads
cloud_data(loads(sys.stdin.read()).start, [])
"""

KEYS = [f"Key{n}" for n in range(30_000)]
DISKS = KEYS[:20_000]
LARGE_CLOUDS = {
    "topology": {"instances": {"count": 10_000, "topology": dict.fromkeys(KEYS, "v")}},
    "health": {"instances": {"count": 10_000, "health": dict.fromkeys(KEYS, "STORAGE_DEGRADED")}},
    "typed disks": {
        "disk_types": {"a": {}},
        "instance_types": {"t": {"disk_types": {"a": len(DISKS)}}},
        "disks": [{"id": id, "type": "a", "max_attachments": 2} for id in DISKS],
        "instances": {"count": 2, "type": "t", "attached": DISKS},
    },
}


def text_of(cloud):
    return json.dumps({"scenario": "s", "cloud": cloud})


def cloud_of(cloud):
    return build(loads(text_of(cloud)), VirtualRuntime())


def load_and_export_within_limits(text):
    subprocess.run([sys.executable, "-c", LOAD_AND_EXPORT], input=text, text=True, check=True)


@pytest.mark.extended_except(every=3)
@pytest.mark.slow
@pytest.mark.parametrize("name", LARGE_CLOUDS)
def test_count_does_not_multiply_the_cost_of_a_field(name):
    load_and_export_within_limits(text_of(LARGE_CLOUDS[name]))


def test_number_of_node_patterns_that_are_checked_depends_on_the_cloud_size(monkeypatch):
    monkeypatch.setattr(report, "_MAX_NODE_COMPARISONS", 20)
    nodes = ("i-1", "i-*", "i-*", "x-*", "y-*")
    faults = [{"rpc": "NodeGetInfo", "node_id": node, "code": "INTERNAL"} for node in nodes]
    cloud = {"instances": {"count": 10}}

    loaded = loads(json.dumps({"scenario": "s", "cloud": cloud, "faults": faults}))

    assert [item.path for item in loaded.notices] == ["faults[3].node_id"]


def test_each_use_of_a_pattern_that_matches_no_node_gets_a_notice():
    fault = "&f {rpc: NodeGetInfo, node_id: 'x-*', code: INTERNAL}"

    loaded = loads(f"scenario: s\nfaults: [{fault}, *f]")

    assert [item.path for item in loaded.notices] == ["faults[0].node_id", "faults[1].node_id"]


def test_shared_topology_key_is_known_until_its_last_instance_is_gone():
    cloud = cloud_of({"instances": {"count": 2, "topology": {"Rack": "a"}}})
    before = cloud.snapshot()

    cloud.operator.terminate_instance("i-1")
    assert cloud.core.store.has_topology_key("rack")
    cloud.operator.terminate_instance("i-2")
    assert not cloud.core.store.has_topology_key("rack")
    cloud.restore(before)
    cloud.operator.terminate_instance("i-2")
    assert cloud.core.store.has_topology_key("rack")


def test_disk_type_limit_follows_a_forced_change_of_type():
    operator = cloud_of({}).operator
    for name in "ab":
        operator.add_disk_type(DiskType(name))
    operator.add_instance_type(InstanceType("t", disk_types={"a": 1, "b": 1}))
    operator.add_instance(Instance("i", "z", "t"))
    for id, type_ in (("first", "a"), ("a", "a"), ("b", "b")):
        operator.add_disk(Disk(id, "z", type=type_))
    operator.attach("first", "i")

    operator.change_disk("first", lambda _: Disk("first", "z", type="b"), force=True)

    operator.attach("a", "i")
    with pytest.raises(DiskTypeLimitExceeded):
        operator.attach("b", "i")
    operator.detach("first", "i")
    operator.attach("b", "i")


def test_export_keeps_the_count_of_instances_with_topology_and_health():
    entry = {"id": "n-{n}", "health": {"Slow": "STORAGE_DEGRADED"}, "topology": {"k": "v"}}

    exported = cloud_data(loads(text_of({"instances": {**entry, "count": 3}})).start, [])

    assert exported["instances"] == [{**entry, "count": 3}]


def test_nodes_that_join_share_the_topology_of_the_template():
    loaded = loads(text_of({"instance_template": {"topology": {"k": "v"}}}))
    cloud = build(loaded, VirtualRuntime())

    for node in "ab":
        ensure_instance(cloud, loaded.instance_template, node)

    first, second = cloud.core.store.instances
    assert first.topology == {"k": "v"}
    assert first.topology is second.topology


def test_identical_steps_share_the_ids_that_their_counts_generate():
    step = "&a {add_instance: {id: i, attached: 3}}"

    first, second = loads(f"scenario: s\nstory: [{step}, *a]").story

    assert len(first.requests[0].message.attached) == 3
    assert first.requests is second.requests


@pytest.mark.parametrize(
    ("steps", "field"),
    [
        ([{"add_instance": {"id": "i" * 400, "attached": 100_000}}], "[0].add_instance.attached"),
        (
            [{"add_instance": {"id": f"i{n:02}", "published": 100_000}} for n in range(30)],
            "[16].add_instance.published",
        ),
    ],
)
def test_story_whose_counts_generate_too_many_ids_is_refused(steps, field):
    [error] = errors_of(json.dumps({"scenario": "s", "story": steps}))

    assert f"story{field}: with 100000 more, " in error
    assert error.endswith("exceed the limit of 32 MiB")
