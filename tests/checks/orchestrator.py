"""A CO that creates and deletes resources, for the tests of leaks."""

from csi_spec import csi_pb2
from tests.driver.scenario_driver import ScenarioDriver
from tests.requests import CAPABILITY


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
