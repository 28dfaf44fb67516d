"""Plays short sequences of calls, faults and crashes, and returns what the checks found.

    assert co.play(ATTACH, STAGE.times_out(), DETACH) == ["teardown-order"]

A step is a function of the `Player`. By default, a call is for the node "n1" and must return OK.
Its volume is the one that `CREATE` made, or else the static volume "v".
"""

import json
import tempfile
from collections import Counter
from dataclasses import dataclass, field, replace
from pathlib import Path

from csi_spec import csi_pb2
from mockdriver.faults.fault_model import FaultModel
from mockdriver.state.state_file import StateFile
from tests.control.persisted_server import PersistedServer
from tests.control.small_server import SmallServer
from tests.driver.model_orchestrator import ZONE_KEY, sized
from tests.driver.small_driver import GIB, METHODS, Aborted, Peer, capability, request_class

CONTEXT = {"pool": "fast"}
CLOUD = {
    "zones": ["a", "b"],
    "capacity_gib": 100,
    "instance_types": {"small": {"slots": 2}},
    "instances": [
        {"id": "n1", "type": "small"},
        {"id": "n2", "type": "small", "published": ["old"]},
        {"id": "far", "zone": "b"},
    ],
    "disks": [{"id": id, "size_gib": 2} for id in "vwx"],
}


class Player:
    """A test may change `driver` and `cloud`, the parts of the scenario, before it plays."""

    def __init__(self, root, *, has_state=False):
        self.root, self.has_state = root, has_state
        self.driver, self.cloud = {}, CLOUD

    def play(self, *steps):
        """Run the steps against a new server, and return the findings."""
        self.directory = Path(tempfile.mkdtemp(dir=self.root))
        self.ids = {"volume_id": "v"}
        self._start(self.directory / "state.db")
        return self.then(*steps)

    def then(self, *steps):
        """Run more steps against the same server, and return all its findings."""
        for step in steps:
            step(self)
        return self.findings()

    def _start(self, path):
        text = json.dumps({"scenario": "s", "driver": self.driver, "cloud": self.cloud})
        self.server = PersistedServer(path, text) if self.has_state else SmallServer(text)

    def crash(self, edit=None):
        """Restart the server. `edit` maps the records of the state file to those to overwrite."""
        path = self.server.crash()
        if edit:
            file = StateFile(path, self.server.runtime.lock())
            file.open()
            file.write(edit(file.records))
            file.close()
        self._start(path)

    def findings(self, preset=""):
        """Return the sorted names of all violations and warnings, once for each occurrence."""
        verdict = self.server.call("Journal.VerifyRules", enable=["all"], preset=preset)
        counts = Counter({**verdict.reported_violations, **verdict.reported_warnings})
        return sorted(counts.elements())

    def message(self):
        verdict = self.server.call("Journal.VerifyRules", enable=["all"])
        return verdict.problem or verdict.warnings[0]

    def leaks(self):
        return self.server.call("Journal.ExpectNoLeaks").leaks

    def request(self, rpc, fields):
        """Build a request. A callable in `fields` gets this player and returns the value."""
        fields = {name: item(self) if callable(item) else item for name, item in fields.items()}
        ids = {"node_id": "n1"} | self.ids | fields
        staging = self.directory / ids["volume_id"]
        staging.mkdir(exist_ok=True)
        defaults = ids | {
            "source_volume_id": ids["volume_id"],
            "volume_capability": capability(),
            "staging_target_path": str(staging),
            "volume_path": str(staging),
            "target_path": f"{staging}-pod",
        }
        known = request_class(rpc).DESCRIPTOR.fields_by_name
        return request_class(rpc)(
            **{name: item for name, item in defaults.items() if name in known} | fields
        )

    def remember(self, response):
        """Make a new resource the subject of later calls."""
        match response:
            case csi_pb2.CreateVolumeResponse():
                self.ids["volume_id"] = response.volume.volume_id
            case csi_pb2.CreateSnapshotResponse():
                self.ids["snapshot_id"] = response.snapshot.snapshot_id
            case csi_pb2.CreateVolumeGroupSnapshotResponse(group_snapshot=group):
                members = [item.snapshot_id for item in group.snapshots]
                self.ids["group_snapshot_id"] = group.group_snapshot_id
                self.ids |= {"snapshot_ids": members, "snapshot_id": members[0]}


class _BusyPeer(Peer):
    """Runs other steps when its call blocks, so that calls overlap without threads."""

    def __init__(self, co, steps):
        super().__init__()
        self.co, self.steps = co, list(steps)

    def add_callback(self, callback):
        while self.steps:
            self.co.waiting_peer = self
            self.steps.pop(0)(self.co)
        return super().add_callback(callback)


@dataclass(frozen=True)
class Send:
    """A CSI call. Each method returns a changed copy."""

    rpc: str
    fields: dict = field(default_factory=dict)
    code: str = "OK"
    fault: dict = field(default_factory=dict)
    overlapping: tuple = ()

    def using(self, **fields):
        return replace(self, fields=self.fields | fields)

    def of(self, volume_id):
        return self.using(volume_id=volume_id)

    def on(self, node_id):
        return self.using(node_id=node_id)

    def refused(self, code="FAILED_PRECONDITION"):
        """Expect an error from the driver itself."""
        return replace(self, code=code)

    def fails(self, code="INTERNAL", when="before"):
        return replace(self, code=code, fault={"code": code, "when": when})

    def times_out(self, when="before"):
        return self.fails("DEADLINE_EXCEEDED", when)

    def faked(self):
        """Return OK without doing anything."""
        return self.fails("OK")

    def replies(self, reply):
        return replace(self, fault={"reply": reply, "when": "after"})

    def overlaps(self, *steps):
        """Run `steps` after this call has begun, and before it takes effect."""
        return replace(self, fault={"delay": "1ms"} | self.fault, overlapping=steps)

    def __call__(self, co):
        state, peer = co.server.server.state, _BusyPeer(co, self.overlapping)
        if self.fault:
            state.faults.create(FaultModel(rpc=self.rpc, times=1, **self.fault))
        service, fields = METHODS[self.rpc].containing_service.name, dict(self.fields)
        handlers = state.driver.handlers(fields.pop("node_id", "n1") if service == "Node" else "n1")
        body = co.request(self.rpc, fields).SerializeToString()
        try:
            data = handlers[service][self.rpc](body, peer)
        except Aborted as error:
            code, message = error.args
        else:
            code, message = "OK", ""
            co.remember(getattr(csi_pb2, f"{self.rpc}Response").FromString(data))
        assert (code, peer.steps) == (self.code, []), f"{self.rpc} returned {code}: {message}"


def control(rpc, **fields):
    return lambda co: co.server.call(rpc, **fields)


def pause(seconds):
    return lambda co: co.server.runtime.advance(seconds)


def limit(volumes):
    return LOOK_UP.replies({"max_volumes_per_node": volumes})


def hang_up(co):
    """Disconnect the latest overlapped call, which cancels it if it is still in flight."""
    co.waiting_peer.hang_up()


def path(name):
    """Return a field value for a path. The volume "v" is staged at "v" and published at "v-pod"."""
    return lambda co: str(co.directory / name)


def zone(name):
    return {"segments": {ZONE_KEY: name}}


def requiring(call, *topologies):
    return call.using(accessibility_requirements={"requisite": topologies})


CREATE = requiring(Send("CreateVolume"), zone("a")).using(
    name="pvc", volume_capabilities=[capability()], capacity_range=sized(2 * GIB)
)
DELETE = Send("DeleteVolume")
ATTACH, DETACH = Send("ControllerPublishVolume"), Send("ControllerUnpublishVolume")
STAGE, UNSTAGE = Send("NodeStageVolume"), Send("NodeUnstageVolume")
PUBLISH, UNPUBLISH = Send("NodePublishVolume"), Send("NodeUnpublishVolume")
SETUP = ATTACH, STAGE, PUBLISH
EXPAND = Send("ControllerExpandVolume").using(capacity_range=sized(3 * GIB))
NODE_EXPAND = Send("NodeExpandVolume").using(capacity_range=sized(3 * GIB))
LOOK_UP, NODE_INFO = Send("ControllerGetNodeInfo"), Send("NodeGetInfo")
LIST, GET = Send("ListVolumes"), Send("ControllerGetVolume")
SNAPSHOT, DELETE_SNAPSHOT = Send("CreateSnapshot").using(name="s"), Send("DeleteSnapshot")
GROUP = Send("CreateVolumeGroupSnapshot").using(name="g", source_volume_ids=["v"])
DELETE_GROUP = Send("DeleteVolumeGroupSnapshot")

FILL_NODE = ATTACH.of("w"), ATTACH.of("x")
NO_SLOT = ATTACH.refused("RESOURCE_EXHAUSTED")

CRASH = Player.crash
CLEAR = control("Journal.ClearCalls")
REBOOT = control("Cloud.RebootInstance", id="n1")
ADMIN_ATTACH = control("Cloud.Attach", instance="n1", disk="v")
ADMIN_DETACH = control("Cloud.Detach", instance="n1", disk="v")
ADMIN_DELETE = control("Cloud.RemoveDisk", id="v", force=True)
TAKE_SLOT = control("Cloud.Attach", instance="n1", disk="manual")
