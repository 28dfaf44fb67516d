"""The keys `attachments`, `tags`, `boot`, `count_from`, `zones_are_fixed` and `default_zone`.

These keys describe state that an instance's disk lists cannot express.
"""

from __future__ import annotations

import pytest

from mockdriver.cloud import Cloud
from mockdriver.cloud.errors import ZoneNotFound
from mockdriver.runtime import VirtualRuntime
from mockdriver.scenario.build import build
from mockdriver.scenario.cloud_data import cloud_data
from mockdriver.scenario.loader import loads
from tests.cloud.small_region import CO_TAGS, InspectingOperator
from tests.scenario.samples import errors_of

ONE_INSTANCE = "instances: [{id: i-1, type: t}]\n  instance_types: {t: {slots: 2}}"


def scenario_text(*lines: str) -> str:
    return "\n  ".join(["scenario: x\ncloud:", *lines]) + "\n"


def cloud_of(*lines: str) -> Cloud:
    return build(loads(scenario_text(*lines)), VirtualRuntime())


def states(cloud: Cloud, instance: str = "i-1") -> dict[str, str]:
    return {
        item.disk: item.state.value for item in InspectingOperator(cloud.core).attachments(instance)
    }


@pytest.mark.parametrize("state", ["attaching", "detaching", "busy"])
def test_declared_attachment_stays_in_a_transitional_state_by_default(state: str) -> None:
    cloud = cloud_of(ONE_INSTANCE, f"attachments: [{{disk: a, instance: i-1, state: {state}}}]")
    cloud.core.runtime.advance(1e6)
    assert states(cloud) == {"a": state}
    cloud.operator.release()
    assert states(cloud) == ({} if state == "detaching" else {"a": "attached"})


def test_waits_for_key_sets_when_a_declared_attachment_finishes() -> None:
    cloud = cloud_of(
        ONE_INSTANCE, "attachments: [{disk: a, instance: i-1, state: detaching, waits_for: 1.5s}]"
    )
    cloud.core.runtime.advance(1.4)
    assert states(cloud) == {"a": "detaching"}
    cloud.core.runtime.advance(0.1)
    assert states(cloud) == {}


def test_published_attachment_merges_driver_tags_with_listed_tags() -> None:
    cloud = cloud_of(
        ONE_INSTANCE, "attachments: [{disk: a, instance: i-1, published: true, tags: {owner: me}}]"
    )
    (attachment,) = InspectingOperator(cloud.core).attachments("i-1")
    assert dict(attachment.tags) == {**CO_TAGS, "owner": "me"}


def test_network_interfaces_do_not_block_listed_attachments() -> None:
    cloud = cloud_of(
        "instances: [{id: i-1, type: t, network_interfaces: 2}]",
        "instance_types: {t: {slots: 2, network_interfaces_share_slots: true}}",
        "attachments: [{disk: a, instance: i-1}, {disk: b, instance: i-1}]",
    )
    assert InspectingOperator(cloud.core).slot_users("i-1") == 4


def test_force_bypasses_slot_and_zone_checks() -> None:
    cloud = cloud_of(
        "instances: [{id: i-1, type: t, attached: [a, b]}, {id: i-2, zone: z}]",
        "instance_types: {t: {slots: 2}}",
        "attachments:",
        "  - {disk: c, instance: i-1, force: true}",
        "  - {disk: a, instance: i-2, force: true}",
    )
    assert states(cloud) == {"a": "attached", "b": "attached", "c": "attached"}
    assert states(cloud, "i-2") == {"a": "attached"}


def test_boot_disk_uses_no_slot_if_the_type_exempts_it() -> None:
    lines = (
        "instances: [{id: i-1, type: t, attached: [b, c]}]",
        "instance_types: {t: {slots: 1, boot_disk_uses_slot: false}}",
        "disks: [{id: b, boot: true}]",
    )
    assert InspectingOperator(cloud_of(*lines).core).slot_users("i-1") == 1


def test_count_from_sets_the_first_instance_number() -> None:
    cloud = cloud_of("instances: {id: 'i-{n}', count: 2, count_from: 7, attached: ['d-{n}']}")
    assert [item.id for item in cloud.core.store.instances] == ["i-7", "i-8"]
    assert InspectingOperator(cloud.core).has_disk("d-8")
    (line,) = errors_of(scenario_text("instances: {id: i-1, count_from: 7}"))
    assert "count_from requires count" in line


def test_zones_are_fixed_key_decides_whether_unlisted_zones_are_allowed() -> None:
    lines = ("zones: [a, b]", "zones_are_fixed: false", "instances: [{id: i-1, zone: c}]")
    cloud = cloud_of(*lines)
    assert cloud.zones() == ["a", "b", "c"]
    cloud.operator.add_zone("d")
    fixed = cloud_of("zones_are_fixed: true", "instances: [{id: i-1, zone: c}]")
    assert fixed.zones() == ["c"]
    with pytest.raises(ZoneNotFound):
        fixed.core.require_zone_if_fixed("d")


def test_resources_without_a_zone_use_default_zone() -> None:
    lines = ("zones: [a, b]", "default_zone: b", "instances: [{id: i-1}]", "disks: [{id: d}]")
    cloud = cloud_of(*lines)
    assert InspectingOperator(cloud.core).instance("i-1").zone == "b"
    assert InspectingOperator(cloud.core).disk("d").zone == "b"
    assert cloud.core.store.region.default_zone == "b"


def test_count_from_accepts_zero_and_the_export_keeps_it() -> None:
    cloud = cloud_of("instances: {id: 'i-{n}', count: 3, count_from: 0, zones: [a, a]}")
    assert [item.id for item in cloud.core.store.instances] == ["i-0", "i-1", "i-2"]
    assert cloud_data(cloud.snapshot(), [])["instances"] == [
        {"id": "i-{n}", "count": 3, "count_from": 0}
    ]
