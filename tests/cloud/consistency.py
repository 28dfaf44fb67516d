"""Consistency checks for the cloud's Store. They must pass after any operation, even with force."""

from __future__ import annotations

from mockdriver.cloud import InstanceDescription
from mockdriver.cloud.store import Store
from mockdriver.cloud.tables import Groups, Sums


def assert_consistent(store: Store) -> None:
    """Compare each index with one rebuilt from the records, and check cross-references."""
    keys = {key.lower() for instance in store.instances for key in instance.topology}
    assert store._topology_keys.totals._sums.keys() == keys
    for table in store.tables:
        assert len({table.position(table._key_of(record)) for record in table}) == len(table)
        for index in table._indexes:
            if isinstance(index, Groups | Sums):
                rebuilt = (
                    Groups(index._keys_of) if isinstance(index, Groups) else Sums(index._amounts_of)
                )
                for position, record in table.items():
                    rebuilt.replace(position, None, record)
                attribute = "_groups" if isinstance(index, Groups) else "_sums"
                assert getattr(index, attribute) == getattr(rebuilt, attribute)
    for position, attachment in store.attachments.items():
        assert attachment.number == position
        assert attachment.instance in store.instances
        assert attachment.boot == store.disks[attachment.disk].boot
    for interface in store.network_interfaces:
        assert interface.instance in store.instances
    for instance in store.instances:
        assert store.describe(instance.id) == InstanceDescription(
            instance,
            tuple(item for item in store.network_interfaces if item.instance == instance.id),
            tuple(item for item in store.attachments if item.instance == instance.id),
        )
