"""A large cloud's errors are found in a sample of it, before the whole cloud is built."""

import json
from hashlib import sha256
from unittest.mock import patch

import pytest
from hypothesis import given, settings
from hypothesis import strategies as st

from mockdriver.cloud.operator import Operator
from mockdriver.scenario import loader, sample
from mockdriver.story.load import loads
from mockdriver.validation.errors import ScenarioErrors
from tests.seeds import examples

FLEET = {"count": 5_000, "id": "n-{n}", "attached": 2}


def text_of(instances, story=(), **cloud):
    return json.dumps({"scenario": "s", "cloud": {"instances": instances, **cloud}, "story": story})


@pytest.mark.parametrize(
    ("instance", "others", "error"),
    [
        ({"id": "n-5000"}, {}, "instances[1]: instance 'n-5000' already exists"),
        ({**FLEET, "count_from": 5_000}, {}, "instances[1]: instance 'n-5000' already exists"),
        ({"type": "nope"}, {}, 'instances[1].type: unknown instance type "nope"'),
        ({"type": "m5.large", "attached": 99}, {"provider": "aws"}, "has no free slot"),
        ({"zone": "b"}, {"zones": ["a"]}, 'instances[1].zone: unknown zone "b"'),
        ({"attached": ["n-4000-attached-2"]}, {}, "has reached max_attachments"),
        ({"network_interfaces": ["n-4000-eni-1"]}, {}, "'n-4000-eni-1' already exists"),
        ({"id": "x" * 253 + "{n}", "count": 1_000}, {}, "expected at most 256 bytes"),
        ({}, {"attachments": [{"disk": "d", "instance": "nope"}]}, 'unknown instance "nope"'),
        ({}, {"snapshots": [{"id": "s", "disk": "nope"}]}, "disk 'nope' does not exist"),
        ({}, {"instance_template": {"type": "nope"}}, "instance_template.type: unknown"),
        ({"attached": 50_000}, {"story": [{"register": {"node": "nope"}}]}, "story[0].register"),
    ],
)
def test_error_is_found_without_building_the_large_cloud(instance, others, error, monkeypatch):
    added, add = [], Operator.add_instance

    def recording(self, instance, **devices):
        added.extend([instance, *devices["disks"]])
        return add(self, instance, **devices)

    monkeypatch.setattr(Operator, "add_instance", recording)

    with pytest.raises(ScenarioErrors) as raised:
        loads(text_of([FLEET, instance], **others))

    assert error in str(raised.value)
    assert len(raised.value.errors) == 1
    assert len(added) < 400


def test_story_and_warnings_of_a_large_cloud_refer_to_the_whole_cloud():
    types = {"t": {"slots": 1, "network_interfaces_share_slots": True}}
    crowded = {"id": "c", "type": "t", "network_interfaces": 1_000}
    story = [{"register": {"node": "n-4000"}}]

    loaded = loads(text_of([FLEET, crowded], story, instance_types=types))

    assert (len(loaded.instances), len(loaded.start.store.disks)) == (5_001, 10_000)
    [warning] = loaded.warnings
    assert "uses 1000 of 1 slots" in warning.text


AWS_BOOT_DISK = "vol-" + sha256(b"a-30").hexdigest()[:17]
NODES = st.sampled_from(["a-1", "a-30", "a-45", "b-20", "i-35"])
DISKS = st.sampled_from(
    ["d", "d-25", "a-30-attached-1", "a-30-attached-3", "b-20-boot", AWS_BOOT_DISK]
)
GROUPS = st.fixed_dictionaries(
    {"count": st.just(40), "count_from": st.sampled_from([1, 40, 100])},
    optional={
        "id": st.sampled_from(["a-{n}", "b-{n}"]),
        "type": st.just("t"),
        "zones": st.just(["y", "z"]),
        "boot_disk": st.booleans(),
        "attached": st.sampled_from([1, 3, ["d-{n}"], ["d"]]),
    },
)
CLOUDS = st.fixed_dictionaries(
    {
        "instances": st.lists(GROUPS, min_size=1, max_size=3),
        "instance_types": st.just({"t": {"slots": 4}}),
    },
    optional={
        "provider": st.just("aws"),
        "disks": st.tuples(st.fixed_dictionaries({"id": DISKS, "max_attachments": st.just(50)})),
        "attachments": st.tuples(st.fixed_dictionaries({"disk": DISKS, "instance": NODES})),
        "snapshots": st.tuples(st.fixed_dictionaries({"id": st.just("s"), "disk": DISKS})),
    },
)


def outcome(text):
    """Return the errors, or the disks and warnings of the loaded scenario."""
    try:
        loaded = loads(text)
    except ScenarioErrors as errors:
        return set(errors.errors), None
    return set(), (list(loaded.start.store.disks), loaded.warnings)


@settings(max_examples=examples(150), derandomize=True, deadline=None)
@given(CLOUDS)
def test_sampling_does_not_change_whether_or_how_a_scenario_loads(cloud):
    text = text_of(**cloud)
    errors, result = outcome(text)

    with patch.object(loader, "_LARGE_CLOUD", 0), patch.object(sample, "_DEVICES_KEPT", 2):
        sample_errors, sample_result = outcome(text)

    assert (sample_result, bool(sample_errors)) == (result, bool(errors))
