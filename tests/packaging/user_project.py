"""Sample tests as a user would write them, which test_lowest_versions.py runs on the wheel."""

import json
import subprocess
import sys
from urllib.request import Request, urlopen

import pytest
from grpc_reflection.v1alpha.proto_reflection_descriptor_database import (
    ProtoReflectionDescriptorDatabase,
)

from mockdriver.testing import CsiError


def run(*arguments):
    command = [sys.executable, "-W", "error", "-m", "mockdriver", *arguments]
    return subprocess.run(command, stdout=subprocess.PIPE, text=True, check=True).stdout


def test_installed_package_plays_its_built_in_scenarios():
    names = ["kep-6011-example", "attach-fails-twice", "race-attach-during-lookup"]

    assert "effective_limit: 21" in run("play", *names)


def test_installed_package_provides_the_scenario_schema():
    assert "cloud" in json.loads(run("schema"))["properties"]


def test_installed_package_provides_the_pytest_fixture(mockdriver):
    lookup = mockdriver.csi.controller.ControllerGetNodeInfo
    details = [{"@type": "type.googleapis.com/google.rpc.ErrorInfo", "reason": "BUSY"}]
    mockdriver.fail(lookup.name, code="ABORTED", times=1, details=details, request={"node_id": "*"})
    mockdriver.cloud.AddInstance(id="i-9", type="shared-25", attached=["vol-9"])

    with pytest.raises(CsiError, match="ABORTED"):
        lookup(node_id="i-9")

    assert lookup(node_id="i-9").published_volumes[0].volume_id == "vol-9"
    assert [call.code for call in mockdriver.calls()] == ["ABORTED", "OK"]
    assert "ControllerGetNodeInfo" in mockdriver.log


def test_installed_package_supports_ctl_health_and_reflection(mockdriver):
    run("wait", "--endpoint", mockdriver.endpoint)

    assert "12/25" in run("ctl", "instances", "type=shared-25", "--endpoint", mockdriver.endpoint)
    assert "csi.v1.Node" in ProtoReflectionDescriptorDatabase(mockdriver.channel()).get_services()


def test_installed_package_supports_a_state_file(mockdriver_factory, tmp_path):
    driver = mockdriver_factory(serve_options=[f"--state={tmp_path}/state.db"])
    disk = driver.cloud.AddDisk(id="vol-9", tags={"a": "b"})

    driver.restart()

    assert driver.cloud.GetDisk(id="vol-9") == disk


def test_installed_package_serves_the_dashboard_and_metrics(mockdriver_factory, tmp_path):
    ready = tmp_path / "ready.json"
    options = ["--dashboard=127.0.0.1:0", "--metrics=127.0.0.1:0", f"--ready-file={ready}"]
    mockdriver_factory(serve_options=options).csi.identity.Probe()
    urls = json.loads(ready.read_text())

    def fetch(url, body=None):
        with urlopen(Request(url, body, {"Content-Type": "application/json"})) as response:
            return response.read().decode()

    api = f"{urls['dashboard'].rstrip('/')}/api/mockdriver.control.v1"
    assert "<title>" in fetch(urls["dashboard"])
    assert "i-worker-1" in fetch(f"{api}.Cloud/ListInstances", b"{}")
    assert 'method_name="/csi.v1.Identity/Probe"' in fetch(urls["metrics"])
