"""Validation of a large invalid scenario stays cheap.

It stops after MAX_ERRORS errors, and does not expand YAML aliases or fields such as `count: 50000`
to find errors.
"""

from __future__ import annotations

import pytest
from pydantic import ValidationError

from mockdriver.cloud import attaching
from mockdriver.scenario import build, loader
from mockdriver.scenario.cloud_model import CloudModel
from mockdriver.story import reader
from mockdriver.story.load import loads
from mockdriver.validation import models
from mockdriver.validation.errors import MAX_ERRORS, InvalidInput, ScenarioErrors

KEYS = ", ".join(f"size_gi{n}: 1" for n in range(30))


def calls_while_refusing(text, monkeypatch, module, function):
    """Load an invalid scenario while recording the calls to `module.function`.

    Returns the arguments of each call, and the validation errors.
    """
    calls, original = [], getattr(module, function)
    monkeypatch.setattr(module, function, lambda *args: calls.append(args) or original(*args))
    with pytest.raises(ScenarioErrors) as raised:
        loads(f"scenario: s\n{text}")
    return calls, raised.value.errors


@pytest.mark.parametrize(
    "cloud",
    [
        f"disks: [&a {{{KEYS}}}{', *a' * 1000}]",
        f"disks: [&a {{{KEYS}}}{', {<<: *a}' * 1000}]",
        f"disk_types: {{a: &a {{{KEYS}}}{''.join(f', t{n}: *a' for n in range(1000))}}}",
    ],
    ids=["aliases", "merges", "mapping"],
)
def test_validation_stops_at_the_maximum_number_of_errors(cloud, monkeypatch):
    calls, errors = calls_while_refusing(f"cloud: {{{cloud}}}", monkeypatch, models, "respell")

    assert len(errors) == MAX_ERRORS
    assert len(calls) < 10


def test_aliased_step_is_validated_once_and_not_expanded(monkeypatch):
    story = f"story: [&a {{add_instance: {{id: i, attached: 100000}}}}{', *a' * 50}, {{fly: }}]"

    calls, errors = calls_while_refusing(story, monkeypatch, reader, "requests_of")

    assert len(errors) == 1
    assert calls == [("add_instance", {"id": "i", "attached": "1"})]


@pytest.mark.parametrize("error", ["story: [{fly: }]", "faults: [{rpc: Fly, code: INTERNAL}]"])
def test_large_cloud_is_not_built_for_an_invalid_file(error, monkeypatch):
    text = f"cloud: {{instances: {{count: 50000}}}}\n{error}"

    calls, errors = calls_while_refusing(text, monkeypatch, build, "validate")

    assert len(calls) <= 1  # Each instance that is built has its ID validated.
    assert len(errors) == 1


def test_invalid_step_is_found_without_expanding_earlier_yaml_aliases(monkeypatch):
    story = f"story: [&a {{advance: 1s}}{', *a' * 2000}, {{fly: }}]"

    calls, errors = calls_while_refusing(story, monkeypatch, reader, "weak_points")

    assert (len(calls), [error.path for error in errors]) == (1, ["story[2001].fly"])


def test_valid_story_keeps_all_its_aliased_steps():
    pair = "&a {refresh: {node: i, wait: false}}, &b {collect: }, &c {advance: 1s}"

    assert len(loads(f"scenario: s\nstory: [{pair}{', *a, *b, *c' * 400}]").story) == 1203


def test_long_list_of_invalid_scalars_is_not_validated_to_its_end():
    with pytest.raises(ValidationError) as raised:
        CloudModel.model_validate({"zones": [""] * 20_000})

    assert MAX_ERRORS <= raised.value.error_count() <= 2 * MAX_ERRORS


def test_long_list_is_loaded_in_full_and_errors_near_its_end_are_reported():
    zones = [f"zone-{n}" for n in range(20_000)]

    assert models.validate(CloudModel, {"zones": zones}).zones == tuple(zones)
    with pytest.raises(InvalidInput, match=r"zones\[0\].*zones\[20001\]"):
        models.validate(CloudModel, {"zones": ["", *zones, ""]})


def test_mapping_that_aliases_repeat_is_validated_once(monkeypatch):
    text = f"cloud: {{disks: [&a {{id: d, sizeGib: 1}}{', *a' * 1000}, {{}}]}}"

    calls, errors = calls_while_refusing(text, monkeypatch, models, "respell")

    assert (len(calls), [error.path for error in errors]) == (1, ["cloud.disks[1001].id"])


TAGS = "{" + ", ".join(f"k{n}: value" for n in range(100)) + "}"
FIELDS = "{" + ", ".join(f"parameters.k{n}: value" for n in range(100)) + "}"


@pytest.mark.parametrize("tags", ["*t", "{<<: *t, own: value}"], ids=["alias", "merge"])
def test_invalid_step_is_found_without_converting_repeated_arguments(tags, monkeypatch):
    steps = "".join(f"{{add_disk: {{id: d{n}, tags: {tags}}}}}, " for n in range(50))
    text = f"x-tags: &t {TAGS}\nstory: [{steps}{{fly: }}]"

    calls, errors = calls_while_refusing(text, monkeypatch, reader, "requests_of")

    assert [error.path for error in errors] == ["story[50].fly"]
    assert sum(len(arguments["tags"]) for _, arguments in calls) < 300


def faults_with_repeated_fields(last=""):
    fault = "{{name: f{}, rpc: CreateVolume, code: INTERNAL, request: *r}}, "
    return f"x-fields: &r {FIELDS}\nfaults: [{''.join(map(fault.format, range(20)))}{last}]\n"


@pytest.mark.parametrize(
    ("text", "path"),
    [
        (faults_with_repeated_fields("{rpc: Fly, code: INTERNAL}"), "faults[20].rpc"),
        (faults_with_repeated_fields() + "story: [{fly: }]", "story[0].fly"),
    ],
    ids=["fault", "story"],
)
def test_error_is_found_without_compiling_repeated_fault_fields(text, path, monkeypatch):
    calls, errors = calls_while_refusing(text, monkeypatch, loader, "compile_fault")

    assert [error.path for error in errors] == [path]
    assert sum(len(fault.request) for (fault,) in calls) < 200


def test_fault_is_refused_if_only_its_repeated_fields_make_it_invalid():
    last = "{rpc: CreateVolume, code: INTERNAL, request: {name: a, <<: *r}}"

    with pytest.raises(ScenarioErrors, match=r"faults\[20\].request"):
        loads(f"scenario: s\n{faults_with_repeated_fields(last)}")


def test_valid_file_keeps_all_its_repeated_entries():
    steps = "".join(f"{{add_disk: {{id: d{n}, tags: *t}}}}, " for n in range(20))

    loaded = loads(
        f"scenario: s\nx-tags: &t {TAGS}\n{faults_with_repeated_fields()}story: [{steps}]"
    )

    assert {len(fault.request) for fault in loaded.faults} == {100}
    assert {len(step.requests[0].message.tags) for step in loaded.story} == {100}


def test_attachments_of_a_shared_disk_are_listed_only_for_the_error(monkeypatch):
    text = "cloud: {disks: [{id: d, max_attachments: 99}], instances: {count: 100, attached: [d]}}"

    calls, errors = calls_while_refusing(text, monkeypatch, attaching, "_others")

    assert len(calls) == 1
    assert "has reached max_attachments (99)" in str(errors[0])
