"""A Go client with the released CSI 1.14.0 types can decode every response.

tools/go/csi-client makes the calls, and fails if a response has an unknown field.
"""

from __future__ import annotations

from collections.abc import Iterator
from pathlib import Path

import pytest

from tests.go.go_client import MOUNT, GoClient, publish
from tests.serving import serving
from tools.go_programs import program

pytestmark = pytest.mark.go

SCENARIO = """
scenario: released-types
cloud:
  instance_types: {eight: {slots: 8}}
  instances:
    # These IDs are also valid protobuf messages, so a wrong field type would not fail to parse.
    - {id: i-odd, type: eight, zone: a, boot_disk: vol-boot, attached: [p1], published: [e-001]}
    # The spec's example: a limit of 8, and 3 attached volumes of which one is foreign.
    - {id: i-spec, type: eight, zone: a, attached: [foreign], published: [own-1, own-2]}
    - {id: i-life, type: eight, zone: a}
"""


@pytest.fixture(scope="module")
def driver() -> Iterator[GoClient]:
    with serving("--node", "i-life", "--node-mounts", "none", scenario=SCENARIO) as server:
        yield GoClient(program("csi-client"), server.path)


def capabilities(driver: GoClient, service: str) -> set[str]:
    """Return a service's capabilities by Go constant name. Unknown ones are numbers."""
    response = driver.call(f"{service}GetCapabilities", {})
    return {item["rpc"]["type"] for item in response["capabilities"]}


def test_kep_6011_capabilities_match_the_go_constants(driver: GoClient) -> None:
    assert "GET_NODE_INFO" in capabilities(driver, "Controller/Controller")
    assert "NODE_INFO_FROM_CONTROLLER" in capabilities(driver, "Node/Node")


def test_node_get_info_returns_only_the_id_if_controller_get_node_info_is_set(
    driver: GoClient,
) -> None:
    flagged = driver.call("Node/NodeGetInfo", {"controller_get_node_info": True})
    assert flagged == {"nodeId": "i-life"}

    unflagged = driver.call("Node/NodeGetInfo", {})
    assert unflagged["maxVolumesPerNode"] == "8"
    assert unflagged["accessibleTopology"]["segments"]


def test_published_volumes_are_listed_by_id(driver: GoClient) -> None:
    info = driver.call("Controller/ControllerGetNodeInfo", {"node_id": "i-odd"})

    assert [item["volumeId"] for item in info["publishedVolumes"]] == ["vol-boot", "p1", "e-001"]


def test_node_with_limit_8_and_3_published_volumes_accepts_5_more(driver: GoClient) -> None:
    info = driver.call("Controller/ControllerGetNodeInfo", {"node_id": "i-spec"})
    assert (info["maxVolumesPerNode"], len(info["publishedVolumes"])) == ("8", 3)

    volumes = [driver.create(f"spec-{number}") for number in range(6)]
    for volume in volumes[:5]:
        driver.call("Controller/ControllerPublishVolume", publish(volume, "i-spec"))
    failure = driver.fail("Controller/ControllerPublishVolume", publish(volumes[5], "i-spec"))
    assert failure.code == 8


@pytest.mark.parametrize(
    ("reason", "node_id"),
    [
        ("UNKNOWN", "i-life"),
        ("NODE_CLEANUP_SUCCEEDED", "i-life"),
        ("NODE_CLEANUP_TIMEOUT", "i-life"),
        ("NODE_OUT_OF_SERVICE", "i-life"),
        pytest.param(77, "i-life", id="unknown enum value"),
        pytest.param("NODE_OUT_OF_SERVICE", "", id="without node_id"),
    ],
)
def test_unpublish_accepts_every_reason(reason: str | int, node_id: str, driver: GoClient) -> None:
    volume = driver.create("leaving")
    driver.call("Controller/ControllerPublishVolume", publish(volume, "i-life"))

    request = {"volume_id": volume, "node_id": node_id, "reason": reason}
    assert driver.call("Controller/ControllerUnpublishVolume", request) == {}

    info = driver.call("Controller/ControllerGetNodeInfo", {"node_id": "i-life"})
    assert "publishedVolumes" not in info


def test_full_volume_lifecycle_succeeds(driver: GoClient, tmp_path: Path) -> None:
    volume = {"volume_id": driver.create("life")}
    staging = {"staging_target_path": str(tmp_path / "staging")}
    target = {"target_path": str(tmp_path / "target")}
    capability = {"volume_capability": MOUNT}
    node = {"node_id": "i-life"}

    driver.call("Controller/ControllerPublishVolume", volume | node | capability)
    driver.call("Node/NodeStageVolume", volume | staging | capability)
    driver.call("Node/NodePublishVolume", volume | staging | target | capability)
    driver.call("Node/NodeUnpublishVolume", volume | target)
    driver.call("Node/NodeUnstageVolume", volume | staging)
    driver.call("Controller/ControllerUnpublishVolume", volume | node)
    assert driver.call("Controller/DeleteVolume", volume) == {}
