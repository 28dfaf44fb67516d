"""A verdict depends only on what the CO was told about the resources that it used."""

from random import Random

import pytest

from tests.checks.careful_orchestrator import RETRY_STYLES, CarefulOrchestrator
from tests.driver.model_orchestrator import (
    CLOUD,
    SETUP,
    TEARDOWN,
    ZONE_KEY,
    Client,
    ModelOrchestrator,
    sized,
)
from tests.driver.small_driver import GIB
from tests.seeds import seeds


@pytest.mark.parametrize("style", RETRY_STYLES)
@pytest.mark.parametrize("seed", seeds(40))
def test_careful_orchestrator_passes_every_check(tmp_path, seed, style):
    co = CarefulOrchestrator(tmp_path, seed, style, lookups=seed % 2 == 1)

    co.run(400)

    verdict = co.verdict(enable=["all"])
    assert (verdict.problem, verdict.warnings) == ("", [])
    assert verdict.count > 100


TWO_CLUSTERS = CLOUD | {
    "zones": ["a", "b", "far"],
    "capacity_gib": 1000,
    "instances": [{"id": "far", "zone": "far", "published": ["first"]}, *CLOUD["instances"]],
}


class Neighbor(Client):
    """Another CO on the same driver, with a zone, a node and volumes of its own."""

    def __init__(self, co, seed):
        vars(self).update(vars(co))
        self.random, self._names = Random(seed), iter(range(10**6))

    def act(self):
        self.driver = self.state.driver
        self.random.choice([self._poll, self._use_volume, self._take_snapshot])()

    def _poll(self):
        self.send("NodeGetInfo", "far")
        self.send("ControllerGetNodeInfo", node_id="far")
        self.send("ControllerGetVolume", volume_id="first")
        self.send("ListVolumes", max_entries=1)
        self.send("GetCapacity", accessible_topology={"segments": {ZONE_KEY: "far"}})

    def _use_volume(self):
        volume = self.volume_of(self.provision(f"far-{next(self._names)}", zone="far"), "far")
        self.step(SETUP[0], volume)
        self.step(TEARDOWN[0], volume, node_id="")
        self.send("DeleteVolume", volume_id=volume.id)

    def _take_snapshot(self):
        result = self.send("CreateSnapshot", name="far", source_volume_id="first")
        self.send("DeleteSnapshot", snapshot_id=result.response.snapshot.snapshot_id)


class Interrupted(ModelOrchestrator):
    """With a `neighbor`, unrelated calls precede many of its calls."""

    neighbor = None

    def __init__(self, directory, seed):
        super().__init__(directory, seed, cloud=TWO_CLUSTERS)
        self.own_calls = []

    def deliver(self, rpc, request, at, peer):
        if self.neighbor and self.neighbor.random.random() < 0.5:
            self.neighbor.act()
        result = super().deliver(rpc, request, at, peer)
        self.own_calls.append(self.state.journal.entries()[-1])
        return result

    def _blunder(self, volume):
        self.random.choice([super()._blunder, self._ignore_timeout, self._retry_blindly])(volume)

    def _ignore_timeout(self, volume):
        self.next_fault = {"code": "DEADLINE_EXCEEDED"}
        self.step(TEARDOWN[0] if volume.steps else SETUP[0], volume)
        if volume.steps:
            self.step(SETUP[1], volume)
        else:
            self.send("DeleteVolume", volume_id=volume.id)

    def _retry_blindly(self, volume):
        name = f"blind-{next(self.numbers)}"
        rpc, fields = self.random.choice(
            [
                ("CreateVolume", {"capacity_range": sized(GIB)}),
                ("CreateVolume", {"capacity_range": sized(999 * GIB)}),
                ("CreateSnapshot", {"source_volume_id": volume.id}),
            ]
        )
        if fields.get("capacity_range") != sized(999 * GIB):
            self.next_fault = {"code": "ALREADY_EXISTS"}
        for _ in range(2):
            self.forget_errors()
            if rpc == "CreateVolume":
                self.provision(name, **fields)
            else:
                self.send(rpc, name=name, **fields)


@pytest.mark.parametrize("blunders", [0, 0.3])
@pytest.mark.parametrize("seed", seeds(15))
def test_unrelated_calls_do_not_change_the_verdict(tmp_path, seed, blunders):
    def findings(has_neighbor):
        co = Interrupted(tmp_path / str(has_neighbor), seed)
        co.neighbor = Neighbor(co, seed) if has_neighbor else None
        co.run(150, blunders=blunders)
        by_call = [
            (call.rpc, call.code, [text.partition(":")[0] for text in call.notes + call.warnings])
            for call in co.own_calls
        ]
        verdict = co.verdict(enable=["all"])
        return by_call, dict(verdict.reported_violations), dict(verdict.reported_warnings)

    alone = findings(has_neighbor=False)

    assert findings(has_neighbor=True) == alone
    assert bool(alone[1]) == bool(blunders)
