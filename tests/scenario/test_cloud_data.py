"""Exporting a cloud and loading the result reproduces the cloud."""

from __future__ import annotations

from dataclasses import replace

import pytest
from hypothesis import settings
from hypothesis.stateful import run_state_machine_as_test

from mockdriver.cloud import Cloud, Disk, Transition
from tests.cloud.small_region import CO_TAGS, InspectingOperator
from tests.scenario.export_machine import ExportMachine, export, load_cloud
from tests.scenario.exportable_state import exportable_state


def cloud_of(lines: str) -> Cloud:
    return load_cloud(f"scenario: x\ncloud:\n  {lines}")


def lines_of(cloud: Cloud) -> list[str]:
    """Return the exported lines below `cloud:`."""
    return [line.strip() for line in export(cloud, []).split("cloud:\n")[1].splitlines()]


def assert_round_trips(cloud: Cloud) -> None:
    """Assert that exporting and loading the cloud reproduces it."""
    second = load_cloud(export(cloud, []))
    assert exportable_state(second) == exportable_state(cloud)


@pytest.mark.slow
@pytest.mark.parametrize("examples", [10, pytest.param(30, marks=pytest.mark.extended)])
def test_random_clouds_survive_an_export(examples):
    limits = settings(derandomize=True, max_examples=examples, stateful_step_count=25)
    run_state_machine_as_test(ExportMachine, settings=limits)


# ----------------------------------------------------------------------------------- compact output


def test_export_omits_defaults() -> None:
    cloud = cloud_of("instances: [{id: i-1, attached: 2, published: 1, boot_disk: b}]")
    assert lines_of(cloud) == [
        "instances:", "- {id: i-1, boot_disk: b, attached: 2, published: 1}",
    ]  # fmt: skip


def test_empty_cloud_exports_an_empty_mapping() -> None:
    text = export(load_cloud("scenario: x"), [])
    assert text == "scenario: x\ncloud: {}\n"


@pytest.mark.extended
@pytest.mark.slow
def test_similar_instances_are_merged_into_one_entry() -> None:
    cloud = cloud_of(
        "instances: {count: 5000, id: 'node-{n}', boot_disk: 'boot-{n}', published: 2}"
    )
    cloud.operator.attach("manual", "node-77", make=True)
    assert lines_of(cloud) == [
        "instances:",
        "- {id: 'node-{n}', boot_disk: 'boot-{n}', published: 2, count: 76}",
        "- {id: node-77, boot_disk: boot-77, attached: [manual], published: 2}",
        "- {id: 'node-{n}', boot_disk: 'boot-{n}', published: 2, count: 4923, count_from: 78}",
    ]
    assert_round_trips(cloud)


def test_export_uses_count_from_after_a_gap_in_instance_numbers() -> None:
    cloud = cloud_of("instances: {count: 10, id: 'i-{n}'}")
    cloud.operator.add_network_interfaces("i-4")
    assert lines_of(cloud)[1:] == [
        "- {id: 'i-{n}', count: 3}",
        "- {id: i-4, network_interfaces: 2}",
        "- {id: 'i-{n}', count: 6, count_from: 5}",
    ]
    assert_round_trips(cloud)


# --------------------------------------------------------------------------------------- edge cases


@pytest.mark.parametrize(
    "text",
    [
        "true",
        "Null",
        "no",
        "12",
        "1e5",
        "a: b",
        "#",
        "",
        " x",
        "{n}",
        "ä\u2028😀",
        "a\nb\t\\\"'",
    ],
)
def test_ambiguous_tag_values_round_trip(text: str) -> None:
    cloud = cloud_of("instances: [{id: i-1}]")
    cloud.operator.add_disk(Disk("vol", "region-1a", tags={"key": text}))
    assert_round_trips(cloud)


def test_multi_attached_disk_is_exported_under_attachments() -> None:
    cloud = cloud_of("instances: [{id: i-1, boot_disk: b, attached: [a]}, {id: i-2}]")
    cloud.operator.add_disk(Disk("shared", "region-1a", max_attachments=2))
    cloud.operator.attach("shared", "i-2")
    cloud.operator.attach("shared", "i-1")
    assert lines_of(cloud)[-3:] == [
        "attachments:",
        "- {disk: shared, instance: i-1}",
        "- {disk: shared, instance: i-2}",
    ]
    assert_round_trips(cloud)


def test_export_keeps_the_remaining_wait_of_pending_transitions() -> None:
    cloud = cloud_of("instances: [{id: i-1, attached: [a, b, c, d]}]")
    for disk, transition in (
        ("a", Transition(held=True)),
        ("b", Transition(after_reads=2)),
        ("c", Transition(after_seconds=1.25)),
    ):
        cloud.operator.set_transitions(detach=transition)
        cloud.operator.detach(disk, "i-1")
    cloud.operator.set_transitions(detach=Transition())
    assert lines_of(cloud)[-3:] == [
        "- {disk: a, instance: i-1, state: detaching}",
        "- {disk: b, instance: i-1, state: detaching, waits_for: 2 reads}",
        "- {disk: c, instance: i-1, state: detaching, waits_for: 1.25s}",
    ]
    assert_round_trips(cloud)


def test_custom_attachment_tags_are_exported() -> None:
    cloud = cloud_of("instances: [{id: i-1, published: [a, b]}]")
    cloud.operator.change_attachment("a", "i-1", set_tags={"owner": "me"})
    cloud.operator.change_attachment("b", "i-1", remove_tags=tuple(CO_TAGS), set_tags={"x": "z"})
    assert lines_of(cloud)[-7:] == [
        *("- disk: a", "instance: i-1", "published: true", "tags: {owner: me}"),
        *("- disk: b", "instance: i-1", "tags: {x: z}"),
    ]
    assert_round_trips(cloud)


def test_attachments_over_the_slot_limit_are_exported_with_force() -> None:
    cloud = cloud_of(
        "instance_types: {t: {slots: 3}}\n  instances: [{id: i-1, type: t, attached: 3}]"
    )
    cloud.operator.change_type("t", lambda type_: replace(type_, slots=1))
    assert lines_of(cloud)[-2:] == [
        "- {disk: i-1-attached-2, instance: i-1, force: true}",
        "- {disk: i-1-attached-3, instance: i-1, force: true}",
    ]
    assert_round_trips(cloud)


def test_export_mentions_types_and_zones_that_were_removed_while_in_use() -> None:
    cloud = cloud_of("zones: [a, b]\n  instance_types: {t: {}}\n  instances: [{id: i-1, type: t}]")
    cloud.operator.remove_zone("a", force=True)
    cloud.operator.remove_instance_type("t", force=True)
    notes: list[str] = []
    second = load_cloud(export(cloud, notes))
    assert notes == [
        "the removed type t of instance i-1",
        "the removal of zone a, which still has resources",
    ]
    assert second.zones() == ["b", "a"]
    assert InspectingOperator(second.core).instance("i-1").type is None


def test_changed_default_boot_disk_stays_in_the_zone_of_its_instance() -> None:
    cloud = cloud_of("provider: aws\n  instances: [{id: a}, {id: b, zone: us-east-1b}]")
    [attachment] = cloud.core.store.attachments_on("b")
    cloud.operator.change_disk(attachment.disk, lambda disk: replace(disk, size_gib=50))
    assert_round_trips(cloud)
