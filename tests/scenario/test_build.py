"""Building a cloud from a scenario. `broken/rejected.yaml` covers the error cases."""

from __future__ import annotations

import pytest

from csi_spec import csi_pb2
from mockdriver.cloud import CallContext, Cloud, Disk, InstanceType
from mockdriver.cloud.errors import SlotsExhausted, Throttled, ZoneNotFound
from mockdriver.driver.access import publish_tags
from mockdriver.runtime import VirtualRuntime
from mockdriver.scenario.build import PUBLISHED_TAGS, add_instance, build
from mockdriver.scenario.cloud_model import NewInstance
from mockdriver.scenario.loader import loads
from mockdriver.scenario.plans import plan_instance
from tests.cloud.small_region import InspectingOperator
from tests.scenario.samples import EVERY_VERB, WORKED_EXAMPLE, errors_of
from tests.seeded_runtime import SeededRuntime


def cloud_of(text: str) -> Cloud:
    """Build a cloud. Multi-line `text` is a whole scenario, and one line is its `cloud` section."""
    return build(loads(text if "\n" in text else f"scenario: x\ncloud: {text}"), VirtualRuntime())


def notices_of(cloud: str) -> list[str]:
    return [str(line) for line in loads(f"scenario: x\ncloud: {cloud}", "f").notices]


def test_kep_example_has_ten_disks_and_two_interfaces_in_25_slots() -> None:
    cloud = cloud_of(WORKED_EXAMPLE)
    assert cloud.zones() == ["region-1a"]
    assert cloud.core.store.instance_types["shared-25"] == InstanceType(
        "shared-25", slots=25, network_interfaces_share_slots=True, boot_disk_uses_slot=True
    )
    assert InspectingOperator(cloud.core).slot_users("i-worker-1") == 12
    attachments = InspectingOperator(cloud.core).attachments("i-worker-1")
    assert [item.number for item in attachments] == list(range(1, 11))
    assert [item.disk for item in attachments[:3]] == [
        "vol-boot", "vol-manual", "i-worker-1-published-1",
    ]  # fmt: skip
    assert [dict(item.tags) for item in attachments] == [{}, {}] + [PUBLISHED_TAGS] * 8


def test_transitions_and_fixed_zones_apply_after_loading() -> None:
    operator = cloud_of(EVERY_VERB).operator
    attachment = operator.attach("vol-free", "i-a")
    assert attachment.pending is not None
    assert attachment.pending.held
    detaching = operator.detach("vol-p", "i-a")
    assert detaching is not None
    assert detaching.pending is not None
    assert detaching.pending.reads_left == 3
    with pytest.raises(ZoneNotFound):
        operator.add_disk(Disk("d", "zone-3"))


def test_rate_limits_apply_after_loading() -> None:
    cloud = cloud_of("{disks: [{id: d}], api: {describe_disks: {burst: 1, per_second: 0}}}")
    caller = CallContext(cloud.core.runtime)
    cloud.api.describe_disks(["d"], caller)
    with pytest.raises(Throttled):
        cloud.api.describe_disks(["d"], caller)


def test_interfaces_over_the_slot_limit_are_created_with_a_notice() -> None:
    lines = (
        "{instance_types: {t: {slots: 2, network_interfaces_share_slots: true}}, "
        "instances: [{id: a, type: t, network_interfaces: 3, boot_disk: b, attached: 1}]}"
    )
    assert InspectingOperator(cloud_of(lines).core).slot_users("a") == 5
    (line,) = notices_of(lines)
    assert line.startswith('f:2:92: cloud.instances[0]: instance "a" of type "t" uses 5 of 2')
    assert notices_of(lines.replace("slots: 2", "slots: 5")) == []


def test_the_same_scenario_gives_the_same_cloud_under_any_runtime() -> None:
    scenario = loads(WORKED_EXAMPLE)
    first = InspectingOperator(build(scenario, VirtualRuntime()).core)
    second = InspectingOperator(build(scenario, SeededRuntime(1)).core)
    assert first.attachments("i-worker-1") == second.attachments("i-worker-1")


def test_instance_can_be_added_after_the_scenario_is_loaded() -> None:
    cloud = cloud_of(EVERY_VERB)
    new = NewInstance(
        id="i-c", type="small", boot_disk="new-boot", attached=("vol-free",), published=1
    )
    add_instance(cloud, plan_instance(new, "i-c", zone="zone-1"))
    attachments = InspectingOperator(cloud.core).attachments("i-c")
    assert [(item.disk, dict(item.tags)) for item in attachments] == [
        ("new-boot", {}),
        ("vol-free", {}),
        ("i-c-published-1", PUBLISHED_TAGS),
    ]
    with pytest.raises(SlotsExhausted):
        add_instance(
            cloud, plan_instance(NewInstance(id="j", published=5, type="small"), "j", zone="zone-1")
        )


def test_published_tags_match_those_that_the_driver_sets() -> None:
    mode = csi_pb2.VolumeCapability.AccessMode.SINGLE_NODE_WRITER
    assert publish_tags(mode, readonly=False) == PUBLISHED_TAGS


# --------------------------------------------------------------------------------------- shorthands


def test_disks_and_interfaces_given_as_counts_get_generated_ids() -> None:
    store = cloud_of("{instances: [{id: a/b, attached: 1, published: 2}, {}]}").core.store
    assert [item.disk for item in store.attachments_on("a/b")] == [
        *("a/b-attached-1", "a/b-published-1", "a/b-published-2")
    ]
    assert [item.id for item in store.interfaces_on("a/b")] == ["a/b-eni-1"]


def test_default_instance_id_uses_the_position_in_the_instance_list() -> None:
    store = cloud_of("{instances: [{}, {id: a}, {count: 2}, {}]}").core.store
    assert [item.id for item in store.instances] == ["i-1", "a", "i-3", "i-4", "i-5"]


def test_number_placeholder_expands_in_every_id() -> None:
    store = cloud_of(
        '{instances: {count: 2, id: "i-{n}", boot_disk: "b-{n}", network_interfaces: ["e-{n}"], '
        'attached: ["a-{n}", "c-{n}"], published: ["p-{n}"]}}'
    ).core.store
    assert [item.id for item in store.interfaces_on("i-2")] == ["e-2"]
    assert [item.disk for item in store.attachments_on("i-2")] == ["b-2", "a-2", "c-2", "p-2"]


def test_number_placeholder_is_literal_without_count() -> None:
    store = cloud_of('{instances: [{id: "i-{n}", boot_disk: "b-{n}"}]}').core.store
    assert [item.disk for item in store.attachments_on("i-{n}")] == ["b-{n}"]


@pytest.mark.parametrize(
    ("cloud", "zones", "instances", "disks"),
    [
        ("{instances: [{}]}", "region-1a", "region-1a", ""),
        ("{instances: [{zone: b}, {zone: a}], disks: [{id: d, zone: c}]}", "b a c", "b a", "c"),
        ("{zones: [z2, z1], instances: [{}, {zone: z1}]}", "z2 z1", "z2 z1", ""),
        ("{instances: [{zone: a, attached: [d]}], disks: [{id: e}, {id: d}]}", "a", "a", "a a"),
        ("{zones: [z], disks: [{id: d}]}", "z", "", "z"),
        ("{disks: [{id: d}]}", "region-1a", "", "region-1a"),
        ("{}", "region-1a", "", ""),
    ],
)
def test_resources_without_a_zone_get_a_default(
    cloud: str, zones: str, instances: str, disks: str
) -> None:
    store = cloud_of(cloud).core.store
    assert [zone.name for zone in store.zones] == zones.split()
    assert [item.zone for item in store.instances] == instances.split()
    assert [item.zone for item in store.disks] == disks.split()


# -------------------------------------------------------------------------------------- size limits


@pytest.mark.parametrize(
    ("instances", "count"),
    [
        ("{count: 50000, published: 100000}", "5000100000 resources; the limit is 200000"),
        ("[{count: 50000}, {}]", "50001 instances; the limit is 50000"),
        ("{count: 50000, attached: [a, b, c], boot_disk: d}", "300000 resources"),
    ],
)
def test_oversized_cloud_is_rejected_before_it_is_built(instances: str, count: str) -> None:
    (line,) = errors_of(f"scenario: x\ncloud: {{instances: {instances}}}")
    assert line.startswith(f"2:1: cloud: the cloud has {count}")


@pytest.mark.extended
@pytest.mark.slow
def test_cloud_at_the_resource_limit_is_built() -> None:
    store = cloud_of("{instances: {count: 4000, network_interfaces: 9, published: 40}}").core.store
    assert len(store.instances) + len(store.network_interfaces) + len(store.disks) == 200_000
