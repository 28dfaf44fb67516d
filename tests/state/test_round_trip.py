"""Every stored record survives the state file, and every cloud record survives an export."""

import json
from dataclasses import asdict
from random import Random

import pytest

from mockdriver.cloud import CloudSnapshot
from mockdriver.cloud.store import Store
from mockdriver.state import persistence
from mockdriver.state.agent_registry import RECORD_TYPES
from tests.control.small_server import SmallServer
from tests.control.test_persistence import PersistedServer
from tests.state.records import consistent_store, value_of

STORED_TYPES = [
    *(table.type for table in Store().tables),
    *persistence._MOUNTED.values(),
    *RECORD_TYPES.values(),
    persistence._Head,
]


@pytest.mark.parametrize("kind", STORED_TYPES)
def test_record_keeps_its_values_and_their_types(kind):
    for seed in range(50):
        record = value_of(kind, Random(seed))
        assert repr(persistence._record(kind, persistence._text(record))) == repr(record)


def contents(world):
    """Return all records without their order and attachment numbers, which an export omits."""
    return sorted(
        json.dumps([table.kind, asdict(record) | {"number": 0}], sort_keys=True)
        for table in world.cloud.core.store.tables
        for record in table
    )


@pytest.mark.parametrize("seed", range(30))
def test_cloud_survives_a_restart_and_an_export(tmp_path, seed):
    store = consistent_store(Random(seed))
    assert all(map(len, store.tables)), "add the new record type to consistent_store"
    world = PersistedServer(tmp_path / "state.db", "scenario: empty")
    world.cloud.load(CloudSnapshot(0.0, store, []))

    restarted = PersistedServer(world.crash(), "scenario: empty")
    assert repr(restarted.seen()) == repr(world.seen())
    for name in ("Apis", "Instances", "InstanceTypes", "Disks", "Attachments", "DiskSnapshots"):
        assert restarted.call(f"Cloud.List{name}") == world.call(f"Cloud.List{name}")

    exported = restarted.call("State.ExportScenario").yaml
    assert contents(SmallServer(exported)) == contents(world)
