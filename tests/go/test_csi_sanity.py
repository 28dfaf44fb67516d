"""The driver passes csi-sanity.

csi-sanity rejects unknown capabilities, so the csi-sanity scenario disables those of KEP-6011.
"""

from __future__ import annotations

import json
import os
import subprocess
from collections import Counter
from contextlib import nullcontext
from pathlib import Path

import pytest

from tests.mounts.bound_node import private_mount_namespace
from tests.serving import ServerHandle, serving
from tools.go_programs import program

pytestmark = pytest.mark.go

ALL_PASS = {"passed": 102, "pending": 1}
"""The expected results. csi-sanity itself marks one spec as pending."""

CALLS_WITH_SECRETS = [
    *("CreateVolume", "DeleteVolume", "ControllerPublishVolume", "ControllerUnpublishVolume"),
    *("ControllerValidateVolumeCapabilities", "NodeStageVolume", "NodePublishVolume"),
    *("CreateSnapshot", "DeleteSnapshot", "ListSnapshots", "GetSnapshot"),
    *("ControllerExpandVolume", "ControllerModifyVolume"),
]

FILES = {
    "testvolumeparameters": '{max_attachments: "3", anything: else}',
    "testvolumemutableparameters": '{iops: "4000"}',
    "testsnapshotparameters": "{anything: else}",
    "secrets": "\n".join(f"{call}Secret: {{key: hunter2}}" for call in CALLS_WITH_SECRETS),
}
"""The contents of csi-sanity's optional input files, by flag name."""


@pytest.fixture(scope="session")
def csi_sanity() -> Path:
    """Path of csi-sanity, at the version that tools/go/csi-sanity pins."""
    return program("csi-sanity")


def run_sanity(csi_sanity: Path, server: ServerHandle, *flags: str, seed: int = 1) -> Counter[str]:
    """Run csi-sanity's specs in an order chosen by `seed`, and count the results by state."""
    report = server.directory / "report.json"
    # csi-sanity creates its default mount and staging directories here.
    temporary = server.directory / "temporary"
    temporary.mkdir(exist_ok=True)
    result = subprocess.run(
        [
            csi_sanity,
            f"--csi.endpoint={server.path}",
            *flags,
            "--csi.testnodevolumeattachlimit",
            "--ginkgo.no-color",
            "--ginkgo.randomize-all",
            f"--ginkgo.seed={seed}",
            f"--ginkgo.json-report={report}",
        ],
        cwd=server.directory,
        env={**os.environ, "TMPDIR": str(temporary)},
        capture_output=True,
        text=True,
        check=False,
        timeout=300,
    )
    assert result.returncode == 0, result.stdout
    assert list(temporary.iterdir()) == []
    (suite,) = json.loads(report.read_text(encoding="utf-8"))
    return Counter(item["State"] for item in suite["SpecReports"] if item["LeafNodeType"] == "It")


@pytest.mark.extended
@pytest.mark.parametrize("mounts", ["directory", pytest.param("bind", marks=pytest.mark.mounts)])
@pytest.mark.parametrize("sockets", ["one socket", "two sockets"])
def test_csi_sanity_passes_repeatedly_in_random_order(
    csi_sanity: Path, mounts: str, sockets: str
) -> None:
    flags, endpoints = ["--scenario", "csi-sanity", "--node-mounts", mounts], []
    if sockets == "two sockets":
        flags += ["--role", "controller", "--node-socket-dir", "nodes"]
        endpoints = ["--csi.endpoint=nodes/0.sock", "--csi.controllerendpoint=csi.sock"]
    with (
        private_mount_namespace() if mounts == "bind" else nullcontext(),
        serving(*flags, share_mounts=mounts == "bind") as server,
    ):
        for seed in range(1, 6):
            access = f"--csi.testvolumeaccesstype={['mount', 'block'][seed % 2]}"
            assert run_sanity(csi_sanity, server, access, *endpoints, seed=seed) == ALL_PASS
        assert str(server.directory) not in Path("/proc/self/mountinfo").read_text()
        left = [path.name for path in server.directory.glob("*.volumes/*")]
        assert left == ([".mockdriver"] if mounts == "bind" else [])


@pytest.mark.extended_except("100MiB-bind")
@pytest.mark.parametrize("mounts", ["directory", pytest.param("bind", marks=pytest.mark.mounts)])
@pytest.mark.parametrize("size", [100 * 2**20, 10 * 10**9], ids=["100MiB", "10GB"])
def test_csi_sanity_passes_with_byte_granular_volume_sizes(
    csi_sanity: Path, mounts: str, size: int
) -> None:
    flags = ["--scenario", "csi-sanity", "--node-mounts", mounts, "--size-unit-bytes", "1"]
    with (
        private_mount_namespace() if mounts == "bind" else nullcontext(),
        serving(*flags, share_mounts=mounts == "bind") as server,
    ):
        assert run_sanity(csi_sanity, server, f"--csi.testvolumesize={size}") == ALL_PASS


def test_csi_sanity_passes_with_custom_options_and_secrets_stay_out_of_logs(
    csi_sanity: Path,
) -> None:
    with serving("--scenario", "csi-sanity") as server:
        flags = [
            f"--csi.mountdir={server.directory}/mount",
            f"--csi.stagingdir={server.directory}/staging",
            f"--csi.testvolumesize={1024**3}",
            f"--csi.testvolumeexpandsize={3 * 1024**3}",
        ]
        for name, text in FILES.items():
            (server.directory / name).write_text(text, encoding="utf-8")
            flags.append(f"--csi.{name}={name}")
        assert run_sanity(csi_sanity, server, *flags) == ALL_PASS
        assert not {"mount", "staging"} & {path.name for path in server.directory.iterdir()}
        assert server.stop() == 0
        assert "***stripped***" in server.log()
        assert "hunter2" not in server.log() + server.stdout()


# Each case lists the capabilities to disable. No case disables CREATE_DELETE_VOLUME, because
# csi-sanity creates volumes even without it. Likewise, csi-sanity creates snapshots whenever
# LIST_SNAPSHOTS or GET_SNAPSHOT is on, so both are disabled along with CREATE_DELETE_SNAPSHOT.
@pytest.mark.extended
@pytest.mark.parametrize(
    "capabilities",
    [
        "VOLUME_ACCESSIBILITY_CONSTRAINTS LIST_VOLUMES GET_SNAPSHOT GET_VOLUME_STATS",
        "PUBLISH_UNPUBLISH_VOLUME LIST_VOLUMES_PUBLISHED_NODES CLONE_VOLUME LIST_SNAPSHOTS",
        "GET_VOLUME PUBLISH_READONLY STAGE_UNSTAGE_VOLUME controller.EXPAND_VOLUME",
        "GET_CAPACITY VOLUME_MOUNT_GROUP MODIFY_VOLUME node.EXPAND_VOLUME GET_STORAGE_HEALTH",
        "CREATE_DELETE_SNAPSHOT LIST_SNAPSHOTS GET_SNAPSHOT LIST_VOLUME_HEALTH",
        # The controller and the node must agree on SINGLE_NODE_MULTI_WRITER.
        "controller.SINGLE_NODE_MULTI_WRITER node.SINGLE_NODE_MULTI_WRITER node.GET_VOLUME_HEALTH",
        "GROUP_CONTROLLER_SERVICE LIST_VOLUME_HEALTH controller.GET_VOLUME_HEALTH",
    ],
)
def test_csi_sanity_passes_when_capabilities_are_disabled(
    csi_sanity: Path, capabilities: str
) -> None:
    switches = [f"--capability={name}=off" for name in capabilities.split()]
    with serving("--scenario", "csi-sanity", *switches) as server:
        states = run_sanity(csi_sanity, server)
    assert states["skipped"] > 0
    assert states["failed"] == 0


@pytest.mark.extended
def test_documented_fixes_make_the_default_scenario_pass(csi_sanity):
    names = ("GET_NODE_INFO", "NODE_INFO_FROM_CONTROLLER", "SNAPSHOT_ACCESSIBILITY_CONSTRAINTS")

    with serving("--node=i-new", *(f"--capability={name}=off" for name in names)) as server:
        states = run_sanity(csi_sanity, server)

    assert states == {"passed": 101, "pending": 1, "skipped": 1}
