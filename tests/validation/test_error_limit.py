"""Validation stops after MAX_ERRORS errors, and YAML aliases neither hide nor add errors."""

import pytest

from mockdriver.scenario.cloud_model import CloudModel
from mockdriver.scenario.model import ScenarioModel
from mockdriver.story.load import loads
from mockdriver.validation.errors import MAX_ERRORS, InvalidInput
from mockdriver.validation.models import validate
from tests.scenario.samples import errors_of

KEYS = ", ".join(f"size_gi{n}: 1" for n in range(30))
TAGS = "{" + ", ".join(f"k{n}: value" for n in range(100)) + "}"
FIELDS = "{" + ", ".join(f"parameters.k{n}: value" for n in range(100)) + "}"
FAULT = "{rpc: CreateVolume, code: INTERNAL, request: *r}"


@pytest.mark.parametrize(
    "cloud",
    [
        f"disks: [&a {{{KEYS}}}{', *a' * 1000}]",
        f"disks: [&a {{{KEYS}}}{', {<<: *a}' * 1000}]",
        f"disk_types: {{a: &a {{{KEYS}}}{''.join(f', t{n}: *a' for n in range(1000))}}}",
        f"zones: [{'[], ' * 1000}]",
    ],
    ids=["aliases", "merges", "mapping", "scalars"],
)
def test_validation_stops_at_the_maximum_number_of_errors(cloud):
    *errors, last = errors_of(f"scenario: s\ncloud: {{{cloud}}}")

    assert len(errors) == MAX_ERRORS
    assert last == " too many errors; validation stopped"


def test_mappings_after_the_last_reported_error_are_not_read():
    unread = iter([1, 2])
    data = [*[{"region": ""}] * MAX_ERRORS, {"zones": unread}]

    with pytest.raises(InvalidInput):
        validate(list[CloudModel], data)

    assert list(unread) == [1, 2]


def test_errors_at_both_ends_of_a_long_list_are_reported():
    zones = [f"zone-{n}" for n in range(20_000)]

    with pytest.raises(InvalidInput, match=r"zones\[0\].*zones\[20001\]"):
        validate(CloudModel, {"zones": ["", *zones, ""]})


def test_invalid_step_after_many_aliases_is_the_only_error():
    [error] = errors_of(f"scenario: s\nstory: [&a {{advance: 1s}}{', *a' * 2000}, {{fly: }}]")

    assert "story[2001].fly" in error


def test_valid_story_keeps_all_its_aliased_steps():
    pair = "&a {refresh: {node: i, wait: false}}, &b {collect: }, &c {advance: 1s}"

    assert len(loads(f"scenario: s\nstory: [{pair}{', *a, *b, *c' * 400}]").story) == 1203


def test_fault_is_refused_if_only_its_merged_fields_make_it_invalid():
    merged = "{rpc: CreateVolume, code: INTERNAL, request: {name: a, <<: *r}}"

    [error] = errors_of(f"scenario: s\nx-fields: &r {FIELDS}\nfaults: [{FAULT}, {merged}]")

    assert "faults[1].request: 101 fields exceed" in error


def test_valid_file_keeps_all_its_repeated_entries():
    steps = "".join(f"{{add_disk: {{id: d{n}, tags: *t}}}}, " for n in range(20))
    anchors = f"x-tags: &t {TAGS}\nx-fields: &r {FIELDS}"

    loaded = loads(f"scenario: s\n{anchors}\nfaults: [{FAULT}, {FAULT}]\nstory: [{steps}]")

    assert {len(fault.request) for fault in loaded.faults} == {100}
    assert {len(step.requests[0].message.tags) for step in loaded.story} == {100}


def test_count_reports_the_error_of_its_instances_once():
    cloud = "{disks: [{id: d, max_attachments: 9}], instances: {count: 100, attached: [d]}}"

    [error] = errors_of(f"scenario: s\ncloud: {cloud}")

    assert "has reached max_attachments (9)" in error


@pytest.mark.parametrize(
    "cloud",
    [{"zones": [""] * 20_000}, {"disks": [{"id": "d"}] * 300 + [{}] * 20_000}],
    ids=["scalars", "mappings"],
)
def test_long_invalid_list_is_not_validated_to_its_end(cloud):
    with pytest.raises(InvalidInput) as raised:
        validate(CloudModel, cloud)

    assert MAX_ERRORS <= raised.value.__context__.error_count() <= 2 * MAX_ERRORS


def test_long_list_of_mappings_is_loaded_in_full_up_to_its_limit():
    assert len(validate(CloudModel, {"instances": [{}] * 10_001}).instances) == 10_001
    with pytest.raises(InvalidInput, match="faults: the list has more than 1000 items"):
        validate(ScenarioModel, {"scenario": "s", "faults": [{}] * 10_001})
