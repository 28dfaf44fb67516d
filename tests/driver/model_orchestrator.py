"""A simulated CO that runs random workloads under seeded faults and out-of-band cloud changes.

It follows the CSI spec, and bases its decisions only on the responses that it receives.
"""

from contextlib import suppress
from dataclasses import dataclass, field, replace
from itertools import count
from random import Random

from mockdriver.cloud.errors import CloudError
from mockdriver.co.calling import CallResult
from mockdriver.faults.fault_model import FaultModel
from tests.driver.scenario_driver import ScenarioDriver
from tests.driver.small_driver import GIB, Mode, Peer, capability, request_class

ZONE_KEY = "topology.mock.csi.example.com/zone"
NODES = ("n1", "n2", "n3")
SPARE = "spare"
"""A node that the random workloads and cloud changes never use, so tests can rely on its state."""

CLOUD = {
    "zones": ["a", "b"],
    "instance_types": {"small": {"slots": 2}},
    "instances": [
        {"id": "n1", "zone": "a", "type": "small"},
        {"id": "n2", "zone": "a", "type": "small"},
        {"id": "n3", "zone": "b", "type": "small"},
        {"id": SPARE, "zone": "a", "type": "small"},
    ],
}
SETUP = ("ControllerPublishVolume", "NodeStageVolume", "NodePublishVolume")
TEARDOWN = ("ControllerUnpublishVolume", "NodeUnstageVolume", "NodeUnpublishVolume")
UNCERTAIN = ("DEADLINE_EXCEEDED", "CANCELLED", "UNAVAILABLE", "ABORTED")
DO_NOT_REPEAT = ("INVALID_ARGUMENT", "UNIMPLEMENTED", "ALREADY_EXISTS", "OUT_OF_RANGE")


@dataclass
class Volume:
    id: str
    context: dict = field(default_factory=dict)
    zones: tuple = ()
    size: int = GIB
    node: str = "n1"
    publish_context: dict = field(default_factory=dict)
    steps: list = field(default_factory=list)
    """The volume's progress through SETUP: one boolean per RPC that may have taken effect.

    True means that the RPC succeeded. False means that the RPC, or the TEARDOWN RPC that undoes it,
    returned an UNCERTAIN code, so its effect is unknown.
    """
    target: str = "pod"
    needs_node_expansion: bool = False


class Client(ScenarioDriver):
    """A scripted CO that builds valid requests, and sends them in any order that a test chooses."""

    def __init__(self, directory, capabilities=None, cloud=CLOUD):
        super().__init__({"capabilities": capabilities or {}}, **cloud)
        self.directory, self.numbers = directory, count(1)
        self.state = self.control_server.server.state
        self.mode = Mode.SINGLE_NODE_WRITER

    def send(self, rpc, at=None, **fields):
        return self.deliver(rpc, request_class(rpc)(**fields), at, Peer())

    def deliver(self, rpc, request, at, peer):
        with self.control_server.runtime.working():
            return self.call_with_bytes(rpc, request.SerializeToString(), peer, at_node=at)

    def inject(self, rpc=None, times=1, **fault):
        self.state.faults.create(FaultModel(rpc=rpc, times=times, **fault))

    def provision(self, name=None, zone="a", **fields):
        requirement = {"requisite": [{"segments": {ZONE_KEY: zone}}]}
        defaults = {"accessibility_requirements": requirement, "capacity_range": sized(GIB)}
        return self.send(
            "CreateVolume",
            name=name or f"pvc-{next(self.numbers)}",
            volume_capabilities=[capability(self.mode)],
            **defaults | fields,
        )

    def volume_of(self, result, node="n1"):
        volume = result.response.volume
        zones = tuple(item.segments[ZONE_KEY] for item in volume.accessible_topology)
        return Volume(
            volume.volume_id, dict(volume.volume_context), zones, volume.capacity_bytes, node
        )

    def staging_path(self, volume):
        path = self.directory / volume.node / volume.id / "staging"
        path.mkdir(parents=True, exist_ok=True)
        return str(path)

    def step(self, rpc, volume, **overrides):
        """Call an RPC from SETUP or TEARDOWN, or NodeExpandVolume, for the volume and its node."""
        staging = self.staging_path(volume)
        target = staging.removesuffix("staging") + volume.target
        known = {
            "volume_id": volume.id,
            "node_id": volume.node,
            "volume_capability": capability(self.mode),
            "volume_context": volume.context,
            "publish_context": volume.publish_context,
            "staging_target_path": staging,
            "target_path": target,
            "volume_path": staging,
            "capacity_range": sized(volume.size),
        }
        names = request_class(rpc).DESCRIPTOR.fields_by_name
        fields = {name: value for name, value in known.items() if name in names}
        result = self.send(rpc, volume.node, **fields | overrides)
        if result.ok and rpc == "ControllerPublishVolume":
            volume.publish_context = dict(result.response.publish_context)
        return result

    def expand(self, volume):
        size = sized(volume.size + GIB)
        result = self.send("ControllerExpandVolume", volume_id=volume.id, capacity_range=size)
        if result.ok:
            volume.size = result.response.capacity_bytes
            volume.needs_node_expansion = result.response.node_expansion_required
        return result

    def verdict(self, **fields):
        return self.control("Journal.VerifyRules", **fields)

    def findings(self, **fields):
        """Return the names of the reported violations and of the reported warnings."""
        verdict = self.verdict(**fields)
        return set(verdict.reported_violations), set(verdict.reported_warnings)


def sized(size):
    return {"required_bytes": size}


class ModelOrchestrator(Client):
    """Runs random workloads. Any call can trigger a fault, and `interfere` changes the cloud.

    With `latency`, calls also get random delays. These come from a separate random generator, so
    the same seed produces the same workload with and without them.
    """

    def __init__(
        self, directory, seed, *, latency=False, offline=False, capabilities=None, cloud=CLOUD
    ):
        switches = {"ONLINE": False, "OFFLINE": True} if offline else {}
        super().__init__(directory, {"plugin": switches} | (capabilities or {}), cloud)
        self.random, self._offline = Random(seed), offline
        self._latency = Random(f"latency {seed}") if latency else None
        self.codes_to_inject = (*UNCERTAIN, "INTERNAL", "NOT_FOUND", "RESOURCE_EXHAUSTED")
        self.codes_to_inject += ("FAILED_PRECONDITION", "ALREADY_EXISTS", "INVALID_ARGUMENT")
        self.lies = True
        """Whether faults may fake a success or change a response."""
        self.next_fault = None
        self.volumes, self.snapshots = [], []
        self._zones, self._full_nodes, self._refused = {}, set(), set()

    # Faults and out-of-band changes

    def deliver(self, rpc, request, at, peer):
        fault = self._choose_fault(rpc) if self.random.random() < 0.3 else {}
        fault, self.next_fault = self.next_fault or fault, None
        if fault.get("no_answer"):
            peer.hang_up()
        elif self._latency and self._latency.random() < 0.7:
            fault["delay"] = f"{self._latency.randint(1, 5000)}ms"
        if fault:
            self.inject(None if "cloud_api" in fault else rpc, **fault)
        result = super().deliver(rpc, request, at, peer)
        self.state.faults.clear()
        return result

    def _choose_fault(self, rpc):
        choice, when = self.random.choice, self.random.choice(["before", "after"])
        faults = [{"code": choice(self.codes_to_inject), "when": when}] * 3
        faults.append({"no_answer": True, "when": when})
        if rpc in SETUP[:1] + TEARDOWN[:1]:
            api = "attach" if rpc in SETUP else "detach"
            faults.append({"cloud_api": api, "code": "INTERNAL", "when": when})
        if self.lies and rpc in SETUP + TEARDOWN:
            faults.append({"code": "OK"})
        segments = f'accessible_topology.segments["{ZONE_KEY}"]'
        reply = {
            "CreateVolume": {"volume.volume_context": {"pool": "fast"}},
            "ControllerPublishVolume": {"publish_context": {"device": choice("bcd")}},
            "NodeGetInfo": {segments: choice("ab")},
            "ControllerGetNodeInfo": {segments: choice("ab")},
        }.get(rpc)
        if self.lies and reply:
            faults += [{"reply": reply, "when": "after"}] * 2
        return dict(choice(faults))

    def interfere(self):
        node = self.random.choice(NODES)
        disk = self.random.choice([item.id for item in self.volumes] or ["none"])
        manual = f"manual-{self.random.randrange(3)}"
        rpc, fields = self.random.choice(
            [
                ("Attach", {"instance": node, "disk": manual}),
                ("Detach", {"instance": node, "disk": manual}),
                ("Attach", {"instance": node, "disk": disk}),
                ("Detach", {"instance": node, "disk": disk}),
                ("RemoveDisk", {"id": disk, "force": True}),
                ("ChangeInstance", {"id": node, "zone": self.random.choice("ab"), "force": True}),
                ("RebootInstance", {"id": node}),
                ("StopInstance", {"id": node}),
                ("StartInstance", {"id": node}),
                ("StartInstance", {"id": node}),
                ("RemoveInstance", {"id": "n2"}),
                ("State.RestartDriver", {}),
            ]
        )
        self.try_to_change(rpc, **fields)

    def try_to_change(self, rpc, **fields):
        with suppress(CloudError), self.control_server.runtime.working():
            self.control(rpc, **fields)

    # Correct behavior

    def run(self, actions, blunders=0.0):
        """Perform random actions.

        `blunders` is the fraction of actions that ignore the CSI rules.
        """
        for _ in range(actions):
            roll = self.random.random()
            if roll < 0.08:
                self.interfere()
            elif roll < 0.16 or not self._zones:
                self._look_up(self.random.choice(NODES))
            elif len(self.volumes) < 4:
                self._create()
            elif self.random.random() < blunders:
                self._blunder(self.random.choice(self.volumes))
            else:
                actions = [self._advance] * 6 + [self._retreat] * 3 + [self._grow, self._snapshot]
                self.random.choice(actions)(self.random.choice(self.volumes))

    def _look_up(self, node):
        if node not in self._zones:
            result = self.send("NodeGetInfo", node)
        else:
            result = self.send("ControllerGetNodeInfo", node_id=node)
            if result.ok and len(result.response.published_volumes) < 2:
                self._full_nodes.discard(node)
        if result.ok:
            self._zones.setdefault(node, result.response.accessible_topology.segments[ZONE_KEY])

    def _create(self):
        fields = {}
        if self.snapshots and self.random.random() < 0.3:
            id, size = self.random.choice(self.snapshots)
            source = {"snapshot": {"snapshot_id": id}}
            fields = {"volume_content_source": source, "capacity_range": sized(size)}
        result = self.provision(zone=self.random.choice(sorted(self._zones.values())), **fields)
        if result.ok:
            self.volumes.append(self.volume_of(result))

    def _advance(self, volume):
        if not volume.steps:
            nodes = [node for node, zone in self._zones.items() if zone in volume.zones]
            volume.node = self.random.choice(nodes)
        level = len(volume.steps) if all(volume.steps) else len(volume.steps) - 1
        if level == len(SETUP) or (level == 0 and volume.node in self._full_nodes):
            return
        if level == len(volume.steps) == 2:
            volume.target = f"pod-{next(self.numbers)}"
        code = self.step(SETUP[level], volume).code
        if code == "OK" or code in UNCERTAIN:
            volume.steps[level:] = [code == "OK"]
        elif code == "RESOURCE_EXHAUSTED" and level == 0:
            self._full_nodes.add(volume.node)

    def _retreat(self, volume):
        if not volume.steps:
            if self.send("DeleteVolume", volume_id=volume.id).ok:
                self.volumes.remove(volume)
            return
        if len(volume.steps) == 3 and volume.needs_node_expansion:
            volume.needs_node_expansion = not self.step("NodeExpandVolume", volume).ok
            return
        rpc = TEARDOWN[len(volume.steps) - 1]
        code = self.step(rpc, volume).code
        if code == "OK":
            volume.steps.pop()
            if rpc == "ControllerUnpublishVolume":
                self._full_nodes.discard(volume.node)
        elif code in UNCERTAIN:
            volume.steps[-1] = False

    def _grow(self, volume):
        if not (self._offline and volume.steps):
            self.expand(volume)

    def _snapshot(self, volume):
        name = f"snapshot-{next(self.numbers)}"
        result = self.send("CreateSnapshot", name=name, source_volume_id=volume.id)
        if result.ok:
            snapshot = result.response.snapshot
            self.snapshots.append((snapshot.snapshot_id, snapshot.size_bytes))

    def send(self, rpc, at=None, **fields):
        """Send a request, unless an earlier response forbids repeating it."""
        request = request_class(rpc)(**fields)
        node = at if rpc.startswith("Node") else None
        key = rpc, node, request.SerializeToString(deterministic=True)
        if key in self._refused:
            return CallResult("NOT_SENT")
        result = self.deliver(rpc, request, at, Peer())
        if result.code in DO_NOT_REPEAT or (rpc, result.code) == (
            "NodeExpandVolume",
            "FAILED_PRECONDITION",
        ):
            self._refused.add(key)
        return result

    # Incorrect behavior

    def forget_errors(self):
        self._refused.clear()

    def _blunder(self, volume):
        stray = replace(volume, node=self.random.choice([volume.node, *NODES]))
        rpc = self.random.choice([*SETUP, *TEARDOWN, "NodeExpandVolume"])
        for _ in range(2):
            self.forget_errors()
            self.step(rpc, stray)
