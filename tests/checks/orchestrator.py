"""A CO that creates and deletes resources, for the tests of leaks and restarts."""

import tempfile
from pathlib import Path

from csi_spec import csi_pb2
from tests.control.persisted_server import PersistedServer
from tests.driver.scenario_driver import ScenarioDriver
from tests.driver.small_driver import assert_ok
from tests.requests import CAPABILITY

SCENARIO = "{scenario: s, cloud: {instances: [{id: i-1, published: [old]}]}}"


class Orchestrator(ScenarioDriver):
    def __init__(self):
        super().__init__(instances=[{"id": "i-1", "published": ["old"], "attached": ["manual"]}])

    def send(self, rpc, **fields):
        return self.call(rpc, getattr(csi_pb2, f"{rpc}Request")(**fields))

    def create_volume(self, name="data"):
        return self.send("CreateVolume", name=name, volume_capabilities=[CAPABILITY])

    def check(self, **fields):
        return self.control("Journal.ExpectNoLeaks", **fields)

    def leaks(self, **fields):
        return [(leak.kind, leak.sequence, leak.rpc) for leak in self.check(**fields).leaks]


class RestartingOrchestrator(Orchestrator):
    def __init__(self, path):
        super().__init__()
        self.resume(path)

    def resume(self, path):
        self.control_server = PersistedServer(path, SCENARIO)
        self.state = self.control_server.server.state
        self.driver, self.checks = self.state.driver, self.state.checks

    def kill_and_restart(self):
        left = self.control_server.crash()
        path = Path(tempfile.mkdtemp(dir=left.parent)) / "state.db"
        for suffix in "", "-wal":
            Path(f"{left}{suffix}").rename(f"{path}{suffix}")
        self.resume(path)

    def fail_after(self, rpc):
        fault = {"rpc": rpc, "when": "after", "code": "INTERNAL", "times": 1}
        self.control("Faults.CreateFault", fault=fault)

    def create_everything(self, directory):
        id = assert_ok(self.create_volume()).volume.volume_id
        use = {"volume_id": id, "volume_capability": CAPABILITY}
        staging = use | {"staging_target_path": str(directory)}
        assert_ok(self.send("ControllerPublishVolume", node_id="i-1", **use))
        assert_ok(self.send("NodeStageVolume", **staging))
        assert_ok(self.send("NodePublishVolume", target_path=f"{directory}/target", **staging))
        assert_ok(self.send("CreateSnapshot", name="s", source_volume_id=id))
        assert_ok(self.send("CreateVolumeGroupSnapshot", name="g", source_volume_ids=[id, "old"]))
        return id
