"""An in-process driver built from a scenario, with its control API."""

import json

from tests.control.small_server import SmallServer
from tests.driver.small_driver import SmallDriver


class ScenarioDriver(SmallDriver):
    def __init__(self, driver=None, text=None, **cloud):
        super().__init__()
        document = {"scenario": "test", "driver": driver, "cloud": cloud}
        self.control_server = SmallServer(text or json.dumps(document))
        self.driver = self.control_server.server.state.driver
        self.checks = self.control_server.server.state.checks

    def control(self, rpc, **fields):
        response = self.control_server.call(rpc if "." in rpc else f"Cloud.{rpc}", **fields)
        self.driver = self.control_server.server.state.driver
        return response

    def listed(self, node="i-1"):
        return [volume.volume_id for volume in self.controller_info(node).published_volumes]
