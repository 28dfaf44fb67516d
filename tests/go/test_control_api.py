"""grpcurl can use the control API through server reflection, without proto files."""

from __future__ import annotations

import json
from collections.abc import Iterator
from pathlib import Path
from typing import Any

import pytest

from tests.go.go_client import GoClient, publish
from tests.serving import serving

pytestmark = pytest.mark.go

PACKAGE = "mockdriver.control.v1"
SERVICES = {"Clock", "Cloud", "Diagnostics", "Faults", "Journal", "State"}


class ControlApi:
    """Calls the control API with grpcurl."""

    def __init__(self, client: GoClient) -> None:
        self.client = client

    def call(self, rpc: str, **request: object) -> dict[str, Any]:
        """Make a call that must succeed."""
        result = self.client.run(f"{PACKAGE}.{rpc}", flags=("-d", json.dumps(request)))
        assert result.returncode == 0, result.stderr
        response: dict[str, Any] = json.loads(result.stdout)
        return response

    def fail(self, rpc: str, **request: object) -> str:
        """Make a call that must fail, and return grpcurl's output, including the metadata."""
        result = self.client.run(f"{PACKAGE}.{rpc}", flags=("-v", "-d", json.dumps(request)))
        assert result.returncode != 0
        return result.stdout + result.stderr


@pytest.fixture(scope="module")
def client(grpcurl: Path) -> Iterator[GoClient]:
    with serving() as server:
        yield GoClient(grpcurl, server.path)


@pytest.fixture
def control(client: GoClient) -> ControlApi:
    control = ControlApi(client)
    control.call("State/Reset")
    return control


def test_control_services_are_listed_with_csi_services(client: GoClient) -> None:
    listed = set(client.output("list").split())
    assert {f"{PACKAGE}.{name}" for name in SERVICES} <= listed
    assert "csi.v1.Controller" in listed


@pytest.mark.extended_except(every=3)
@pytest.mark.parametrize("service", sorted(SERVICES))
def test_every_service_is_described(client: GoClient, service: str) -> None:
    described = client.output("describe", f"{PACKAGE}.{service}")
    assert f"{PACKAGE}.{service} is a service" in described
    for rpc in client.output("list", f"{PACKAGE}.{service}").split():
        assert "is a method" in client.output("describe", rpc)


def test_imported_message_types_are_described(client: GoClient) -> None:
    assert "google.protobuf.Timestamp start" in client.output("describe", f"{PACKAGE}.Call")
    assert "map<string, string> tags" in client.output("describe", f"{PACKAGE}.Disk")


def test_out_of_band_attachments_exhaust_the_node(control: ControlApi) -> None:
    client = control.client
    before = client.call("Controller/ControllerGetNodeInfo", {"node_id": "i-worker-1"})
    for n in range(13):
        control.call("Cloud/Attach", instance="i-worker-1", disk=f"more-{n}", wait=True)
    info = control.call("Cloud/GetNodeInfo", node_id="i-worker-1")
    after = client.call("Controller/ControllerGetNodeInfo", {"node_id": "i-worker-1"})
    assert len(after["publishedVolumes"]) == len(before["publishedVolumes"]) + 13
    listed = [volume["volumeId"] for volume in after["publishedVolumes"]]
    assert listed == info["publishedVolumes"]
    volume = client.create("one-more")
    failure = client.fail("Controller/ControllerPublishVolume", publish(volume, "i-worker-1"))
    assert failure.code == 8
    control.call("Cloud/Detach", instance="i-worker-1", disk="more-1", wait=True)
    client.call("Controller/ControllerPublishVolume", publish(volume, "i-worker-1"))


def test_error_name_is_in_the_message_and_metadata(control: ControlApi) -> None:
    output = control.fail("Cloud/Detach", instance="i-worker-1", disk="vol-boot")
    assert "mockdriver-error: BootDiskInUse" in output
    assert "Message: BootDiskInUse: disk 'vol-boot' is the boot disk of its instance" in output
    assert "Code: FailedPrecondition" in output
    control.call("Cloud/Detach", instance="i-worker-1", disk="vol-boot", force=True)
    output = control.fail("Cloud/AddNetworkInterface", instance="i-worker-1", count=-1)
    assert "InvalidInput: count: -1 is not allowed; expected at least 0" in output


def test_exported_scenario_can_be_loaded(control: ControlApi) -> None:
    control.call("Cloud/AddInstance", id="i-new", type="shared-25", published=["p-1"])
    exported = control.call("State/ExportScenario", name="mine")
    control.call("State/LoadScenario", name="three-zones")
    control.call("State/LoadScenario", yaml=exported["yaml"])
    assert control.call("State/GetServer")["scenario"] == "mine"
    assert control.call("Cloud/GetInstance", id="i-new")["slotUsers"] == "2"
    control.call("State/LoadScenario", name="kep-6011-example")


def test_clock_can_be_stopped_advanced_and_started(control: ControlApi) -> None:
    control.call("Clock/StopClock")
    control.call("Cloud/SetTransitions", detach="after 1m")
    detaching = control.call("Cloud/Detach", instance="i-worker-1", disk="vol-manual")
    assert detaching["attachment"]["waitsFor"] == "60s"
    control.call("Clock/AdvanceClock", by="1m")
    output = control.fail("Cloud/GetAttachment", instance="i-worker-1", disk="vol-manual")
    assert "NotAttached" in output
    assert "stopped" not in control.call("Clock/StartClock")
