"""No sequence of operations exposes or deletes the data of another volume.

The random sequences include administrator errors, such as losing the state file or restoring an old
backup of it. With shared volumes, the controller cannot see the agent's mounts, as in a pod.
"""

import os
import subprocess
from contextlib import suppress
from copy import deepcopy
from itertools import count
from pathlib import Path
from queue import SimpleQueue
from random import Random
from unittest.mock import Mock

import pytest

from csi_spec import csi_pb2
from mockdriver.agent.storage import NodeStorage
from mockdriver.cloud import CallContext, Disk
from mockdriver.mounts import mount_records
from mockdriver.mounts.bind_targets import BindTargets
from mockdriver.mounts.mount_table import Published
from mockdriver.mounts.targets import Target, VolumeAccess
from mockdriver.mounts.volume_mounts import VolumeMounts
from mockdriver.mounts.volumes_directory import VolumesDirectory
from mockdriver.relay import relay_pb2 as pb
from mockdriver.relay.relayed_call import RelayedContext
from mockdriver.request_errors import NodeUnavailable, NotUsable
from mockdriver.runtime import WallRuntime
from mockdriver.scenario.build import build
from mockdriver.scenario.loader import loads
from mockdriver.server.mock_server import DriverOverrides, make_server
from mockdriver.state.ownership.agent_registry import AgentRegistry
from mockdriver.state.ownership.data_guard import DataGuard
from mockdriver.state.ownership.owned_volumes import OwnedTargets, OwnedVolumes
from mockdriver.state.ownership.volume_claim import TEMPORARY, ForeignVolumes, VolumeClaim
from tests.mounts.bound_node import capability_for, private_mount_namespace
from tests.seeds import seeds

pytestmark = pytest.mark.mounts

IDS = ("vol-1", "vol-2", "vol-3")
VIEWS = map(str, count())
"""A new view each time, as if no two processes shared a PID namespace."""
STATE_FILE = "/state.db"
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
        if mode != "agent":
            self.directory.set_owner(STATE_FILE)
        if mode == "shared":
            self.directory.mounts.mounts_of = lambda *_: {}
        self.backups, self.deleted, self.stored, self.mounted = [], set(), {}, set()
        self.start({}, {}, set())
        self.restart_agent(None)

    def restart_agent(self, _):
        if self.mode != "serve":
            mounts = VolumeMounts(self.directory.path, "a")
            own = self.directory if self.mode == "agent" else None
            self.storage = NodeStorage(self.runtime, BindTargets(mounts), mounts, own)

    def start(self, records, volumes, written):
        self.volumes, self.written = volumes, written
        self.registry = AgentRegistry(self.runtime)
        self.registry.ledger.apply(records)
        self.owned = owned = OwnedVolumes(self.runtime, self.directory, self.registry.ledger)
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

    def unmount_by_hand(self, id):
        if id in self.mounted:
            subprocess.run(["umount", self.root / id], check=True)
            self.mounted.discard(id)

    def die_before_mounting(self, id):
        if id in self.stored:
            node = "" if self.mode == "serve" else "a"
            mount_records.add(self.directory.path / id, node, str(self.root / "never-mounted"))

    def clone(self, id):
        source = self.random.choice(IDS)
        if self.mode == "agent" or id in self.volumes or source not in self.volumes:
            return
        self.create(id)
        try:
            self.contents.copy({source: id})
        except (NotUsable, NodeUnavailable):
            self.delete(id)
            return
        self.check(copied=id)
        file = self.directory.path / id / "files/label"
        if file.exists():
            assert file.read_text() == self.volumes[source], "another volume's data was copied"
            self.stored[id] = self.volumes[id]
            self.written.add(self.volumes[id])
            file.write_text(self.volumes[id])

    def delete(self, id):
        if id in self.volumes:
            self.deleted.add(self.volumes.pop(id))
            self.contents.remove(id)

    def reset(self, _):
        self.deleted.update(self.volumes.values())
        self.volumes.clear()
        warnings = self.contents.reset(())
        self.forget_own_mounts()
        if self.mode == "shared":
            for id in self.mounted & self.guard.ledger.deletions("").keys():
                assert any(str(self.directory.path / id) in text for text in warnings)

    def forget_own_mounts(self):
        """Account for a reset, which unmounts the server's own mounts."""
        if self.mode == "serve":
            self.mounted = {id for id in self.mounted if is_mounted(self.root / id)}

    def start_server(self, owner, *, resets):
        """Start a server with an empty state on the directory, unless it is refused."""
        owned = OwnedVolumes(self.runtime, self.directory, AgentRegistry(self.runtime).ledger)
        claim = VolumeClaim(
            owned,
            owner,
            (),
            resets=resets,
            is_default=self.mode == "agent" and owner == TEMPORARY,
            has_agents=self.mode == "shared",
        )
        claim.check()
        claim.acquire()
        return owned.ledger.records()

    def reset_state(self, id):
        self.back_up(id)
        if self.mode == "agent":
            self.start({}, {}, set())
            return
        self.deleted.update(self.volumes.values(), self.stored.values())
        self.start(self.start_server(STATE_FILE, resets=True), {}, set())
        self.forget_own_mounts()
        self.check()
        assert self.mode == "shared" or not self.stored, "--reset-state did not free the space"

    def start_wrong_server(self, _):
        """Run a server with another state file, or in place of the agent, and then stop it."""
        previous, owner = self.directory.owner(), self.random.choice([TEMPORARY, "/other.db"])
        with suppress(ForeignVolumes):
            self.start_server(owner, resets=owner != TEMPORARY and self.random.random() < 0.5)
        self.directory.set_owner(previous)  # The server may have taken over an unused directory.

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

    def check(self, copied=None):
        for id, label in list(self.stored.items()):
            file = self.directory.path / id / "files/label"
            if file.exists() and id != copied:
                assert file.read_text() == label
                continue
            assert label in self.deleted, "the data of a volume that exists was deleted"
            assert id not in self.mounted, "mounted data was deleted"
            del self.stored[id]


def is_mounted(path):
    return f" {path} " in Path("/proc/self/mountinfo").read_text()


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
    Machine.reset_state: 1,
    Machine.start_wrong_server: 1,
    Machine.restart_agent: 1,
    Machine.die_before_mounting: 1,
    Machine.unmount_by_hand: 1,
    Machine.clone: 3,
    Machine.write_foreign_data: 0.3,
}


@pytest.mark.parametrize("mode", ["serve", "agent", "shared"])
@pytest.mark.parametrize("seed", seeds(15))
def test_data_is_used_and_deleted_only_by_its_owner(tmp_path, monkeypatch, mode, seed):
    monkeypatch.setattr(mount_records, "_view", lambda: next(VIEWS))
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


class ReplacedCloud:
    """Replaces a server's cloud while IDs are reused. A resource's tag names its rightful data."""

    SCENARIO = "scenario: one-node\ncloud: {instances: [{id: a, zone: z}]}"

    def __init__(self, root, random):
        self.root, self.random, self.labels = root, random, map(str, count())
        runtime, self.loaded = WallRuntime(), loads(self.SCENARIO, "scenario")
        agents, self.directory = AgentRegistry(runtime), VolumesDirectory(root / "volumes")
        self.contents = OwnedVolumes(runtime, self.directory, agents.ledger)
        overrides = DriverOverrides(targets=OwnedTargets(self.contents), contents=self.contents)
        cloud = build(self.loaded, runtime)
        self.state = make_server(self.loaded, cloud, runtime, overrides, agents=agents).state
        self.caller = CallContext(runtime)

    def tags(self):
        resources = self.state.cloud.inspect(lambda store: [*store.disks, *store.snapshots])
        return {item.id: item.tags for item in resources}

    def write(self, id):
        if id not in self.tags():
            self.state.cloud.operator.add_disk(Disk(id, "z", tags={"label": next(self.labels)}))
        path, table = str(self.root / id), self.state.mounts.of_node("a")
        self.state.driver.targets.publish(Target(path, id, ACCESS))
        table.published[path] = Published(id, ACCESS, None)
        self.check()
        (self.root / id / "label").write_text(self.tags()[id]["label"])

    def copy(self, id):
        source, tags = self.random.choice(IDS), self.tags()
        if source in tags and f"snap-{id}" not in tags:
            self.state.cloud.operator.take_snapshot(id=f"snap-{id}", disk=source, tags=tags[source])
            self.contents.copy({source: f"snap-{id}"})

    def delete(self, id):
        if id in self.tags():
            self.state.mounts.forget_node("a", self.state.driver.targets)
            self.state.cloud.operator.remove_disk(id)
            self.contents.remove(id)

    def save(self, name):
        self.state.save(name)

    def restore(self, name):
        if name in self.state.snapshots():
            tags, files = self.tags(), self.files()
            self.state.restore(name, self.caller)
            for id in files.keys() & self.tags().keys() & set(IDS):
                assert id in self.files() or tags[id] != self.tags()[id], "its own data was deleted"

    def reset(self, _):
        assert self.state.reset((), self.caller) == self.directory.volumes() == []

    def load(self, _):
        assert self.state.load(self.loaded, self.caller) == self.directory.volumes() == []

    def files(self):
        files = self.directory.path.glob("*/files/label")
        return {file.parts[-3]: file.read_text() for file in files}

    def check(self):
        targets = {file.parent.name: file.read_text() for file in self.root.glob("*/label")}
        for id, label in (*self.files().items(), *targets.items()):
            assert label == self.tags()[id]["label"], f"{id} has the data of another volume"


@pytest.mark.parametrize("seed", seeds(5))
def test_replacing_the_cloud_gives_no_volume_or_snapshot_the_data_of_another(tmp_path, seed):
    random = Random(seed)
    with private_mount_namespace():
        cloud = ReplacedCloud(tmp_path, random)
        steps = cloud.write, cloud.copy, cloud.delete, cloud.save, cloud.restore, cloud.reset
        try:
            for step in random.choices([*steps, cloud.load], [8, 4, 2, 4, 4, 2, 0.3], k=100):
                step(random.choice(IDS))
                cloud.check()
        finally:
            os.close(cloud.directory._lock)
