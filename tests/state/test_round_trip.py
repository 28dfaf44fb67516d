"""Records are unchanged after a round trip through the state file or an exported scenario.

The state file holds every kind of record. An export holds only the cloud's records.
"""

import json
from dataclasses import asdict
from random import Random

import pytest

from mockdriver.cloud import CloudSnapshot
from mockdriver.cloud.store import Store
from mockdriver.state import persistence
from mockdriver.state.ownership.agent_registry import RECORD_TYPES
from mockdriver.state.record_json import deserialize, serialize
from tests.control.persisted_server import PersistedServer
from tests.control.small_server import SmallServer
from tests.seeds import seeds
from tests.state.records import consistent_store, value_of

AUTO_JOIN = "{scenario: s, cloud: {instance_template: {auto_join: '*'}}}"
"""A scenario whose export includes the IDs of removed instances."""

STORED_TYPES = [
    *(table.type for table in Store().tables),
    *persistence._MOUNT_TYPES.values(),
    *RECORD_TYPES.values(),
    persistence._Head,
]


@pytest.mark.parametrize("kind", STORED_TYPES)
def test_stored_record_keeps_its_values_and_their_types(kind):
    for seed in seeds(50):
        record = value_of(kind, Random(seed))
        assert repr(deserialize(kind, serialize(record))) == repr(record)


def exported_records(server):
    """Return the cloud's records for comparison.

    They are sorted and their attachment numbers are zeroed, because an export preserves neither the
    order nor the numbers.
    """
    return sorted(
        json.dumps([table.kind, asdict(record) | {"number": 0}], sort_keys=True)
        for table in server.cloud.core.store.tables
        if table not in server.cloud.core.store.sessions.tables
        for record in table
    )


@pytest.mark.parametrize("seed", seeds(30))
def test_cloud_survives_a_restart_and_an_export(tmp_path, seed):
    store = consistent_store(Random(seed))
    assert all(map(len, store.tables)), "add the new record type to consistent_store"
    server = PersistedServer(tmp_path / "state.db", "scenario: empty")
    server.cloud.load(CloudSnapshot(0.0, store, []))

    restarted = PersistedServer(server.crash(), AUTO_JOIN)
    assert repr(restarted.contents()) == repr(server.contents())
    for name in ("Apis", "Instances", "InstanceTypes", "Disks", "Attachments", "DiskSnapshots"):
        assert restarted.call(f"Cloud.List{name}") == server.call(f"Cloud.List{name}")

    exported = restarted.call("State.ExportScenario").yaml
    assert exported_records(SmallServer(exported)) == exported_records(server)
