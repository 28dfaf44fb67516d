"""No sequence of operations exposes or deletes the data of another volume.

The random sequences include administrator errors, such as losing the state file or restoring an old
backup of it.
"""

import os
from copy import deepcopy
from itertools import count
from queue import SimpleQueue
from random import Random
from unittest.mock import Mock

import pytest

from csi_spec import csi_pb2
from mockdriver.agent.storage import NodeStorage
from mockdriver.driver.errors import NodeUnavailable, NotUsable
from mockdriver.driver.mounts.bind_targets import BindTargets
from mockdriver.driver.mounts.targets import Target, VolumeAccess
from mockdriver.driver.mounts.volumes_directory import VolumesDirectory
from mockdriver.relay import relay_pb2 as pb
from mockdriver.relay.data_guard import DataGuard
from mockdriver.relay.relayed_call import RelayedContext
from mockdriver.runtime import WallRuntime
from mockdriver.state.agent_registry import AgentRegistry
from mockdriver.state.owned_volumes import OwnedTargets, OwnedVolumes
from tests.driver.mounts.bound_node import capability_for, private_mount_namespace
from tests.seeds import seeds

pytestmark = pytest.mark.mounts

IDS = ("vol-1", "vol-2", "vol-3")
ACCESS = VolumeAccess(capability_for("directory").SerializeToString(), 1)


class Machine:
    """Applies operations to real volume directories, and tracks which data each should hold.

    Volume IDs are reused, so each new volume gets a unique label and writes it to a file. The label
    shows which volume the data in a directory belongs to.
    """

    def __init__(self, root, mode, random):
        self.root, self.mode, self.random = root, mode, random
        self.runtime, self.labels = WallRuntime(), map(str, count())
        self.directory = VolumesDirectory(root / "volumes")
        mounts = self.directory.mounts
        own = self.directory if mode == "agent" else None
        self.storage = NodeStorage(self.runtime, BindTargets(mounts), mounts, own)
        self.backups, self.deleted, self.stored, self.mounted = [], set(), {}, set()
        self.start({}, {}, set())

    def start(self, records, volumes, written):
        self.volumes, self.written = volumes, written
        self.registry = AgentRegistry(self.runtime)
        self.registry.ledger.apply(records)
        owned = OwnedVolumes(self.runtime, self.directory, self.registry.ledger)
        self.contents = self.registry if self.mode == "agent" else owned
        shared = owned if self.mode == "shared" else None
        self.guard = DataGuard(self.registry.ledger, shared, "a", checks_tokens=True)

    def run(self, name, id):
        target = Target(str(self.root / id), id, ACCESS)
        if self.mode == "serve":
            return getattr(OwnedTargets(self.contents), name)(target)
        request = csi_pb2.NodePublishVolumeRequest(target_path=target.path)
        call = pb.Call(rpc="NodePublishVolume", request=request.SerializeToString())
        results = SimpleQueue()

        def send(message):
            result = self.storage.perform(message.operation, call, lambda: True)
            results.put(pb.AgentMessage(result=result))

        context, messages = Mock(**{"time_remaining.return_value": 60}), iter(results.get, None)
        relayed = RelayedContext(self.runtime, context, messages, send, self.guard, self.registry)
        return getattr(relayed.targets, name)(target)

    def create(self, id):
        self.volumes.setdefault(id, next(self.labels))

    def mount(self, id):
        self.create(id)
        label, stored = self.volumes[id], self.stored.get(id)
        try:
            self.run("publish", id)
        except NotUsable:
            assert stored is not None
            assert not (stored == label and label in self.written), "its own data was refused"
        except NodeUnavailable:
            assert id in self.guard.ledger.deletions("a") | self.guard.ledger.deletions("")
        else:
            # The publish may have removed the data of a deleted volume with the same ID.
            self.check()
            assert self.stored.get(id, label) == label, "the volume received the data of another"
            (self.root / id / "label").write_text(label)
            self.stored[id] = label
            self.written.add(label)
            self.mounted.add(id)

    def unmount(self, id):
        self.run("unpublish", id)
        self.mounted.discard(id)

    def delete(self, id):
        if id in self.volumes:
            self.deleted.add(self.volumes.pop(id))
            self.contents.remove(id)

    def reset(self, _):
        self.deleted.update(self.volumes.values())
        self.volumes.clear()
        self.contents.keep_only(())

    def sync(self, _):
        if self.mode != "serve":
            pending = self.guard.deletions().items()
            done = self.storage.reclaim(pb.Deletion(volume_id=id, token=t) for id, t in pending)
            self.guard.confirm({item.volume_id: item.token for item in done})

    def back_up(self, _):
        self.backups.append(deepcopy((self.registry.ledger.records(), self.volumes, self.written)))

    def lose_state(self, id):
        self.back_up(id)
        self.start({}, {}, set())

    def restore_backup(self, id):
        self.back_up(id)
        records, volumes, written = deepcopy(self.random.choice(self.backups))
        # A restored ledger lacks the mounts made after the backup, so the controller could delete
        # shared data that an agent still has mounted. Unmount everything first.
        if self.mode == "shared":
            for item in IDS:
                self.unmount(item)
        # If a volume was deleted after the backup, its data may since have been recreated under a
        # new token. The restored ledger may refuse that data, so do not count the volume as
        # written.
        self.start(records, volumes, written - self.deleted)

    def write_foreign_data(self, id):
        directory = self.directory.path / id
        if not directory.exists():
            (directory / "files").mkdir(parents=True)
            self.stored[id] = next(self.labels)
            (directory / "files/label").write_text(self.stored[id])

    def check(self):
        for id, label in list(self.stored.items()):
            file = self.directory.path / id / "files/label"
            if file.exists():
                assert file.read_text() == label
                continue
            assert label in self.deleted, "the data of a volume that exists was deleted"
            # In "serve" mode the nodes are simulated, and deleting a volume also unmounts it. With
            # agents, data must survive for as long as it is mounted.
            assert self.mode == "serve" or id not in self.mounted, "mounted data was deleted"
            del self.stored[id]
            self.mounted.discard(id)


WEIGHTS = {
    Machine.create: 2,
    Machine.mount: 12,
    Machine.unmount: 8,
    Machine.delete: 6,
    Machine.sync: 8,
    Machine.reset: 2,
    Machine.back_up: 1,
    Machine.lose_state: 1,
    Machine.restore_backup: 2,
    Machine.write_foreign_data: 0.3,
}


@pytest.mark.parametrize("mode", ["serve", "agent", "shared"])
@pytest.mark.parametrize("seed", seeds(15))
def test_data_is_used_and_deleted_only_by_its_owner(tmp_path, mode, seed):
    random = Random(seed)
    with private_mount_namespace():
        machine = Machine(tmp_path, mode, random)
        try:
            for step in random.choices(list(WEIGHTS), list(WEIGHTS.values()), k=100):
                step(machine, random.choice(IDS))
                machine.check()
            owned = set(machine.volumes.values()) & machine.written
            for id in IDS:
                machine.unmount(id)
            machine.reset(None)
            machine.sync(None)
            machine.check()
            assert not owned & set(machine.stored.values()), "deleted data was not removed"
        finally:
            os.close(machine.directory._lock)
