"""The volumes directories of earlier releases open with their data, and a reset frees it.

Each test writes the files and state records that a release left behind. Do not update those
layouts to make a test pass.
"""

import json
from contextlib import ExitStack
from itertools import product

import pytest

from mockdriver.runtime import VirtualRuntime
from mockdriver.state.state_file import StateFile
from tests.agent.cluster import Cluster, Node
from tests.agent.real_mounts import bind, mounted_file
from tests.mounts.bound_node import private_mount_namespace, read, write
from tests.waiting import wait_until

pytestmark = [pytest.mark.mounts, pytest.mark.slow]

TOKEN = "0123456789abcdef" * 2
NO_LEDGER = {("process", "has_ledger"): None}
MOUNT_BEFORE_A_REBOOT = {"node": "b", "path": "/pod", "boot_id": "earlier", "view": "22-1"}


def claim(node, volume, token):
    return {("claim", json.dumps([node, volume])): json.dumps({"token": token, "deleted": False})}


def layout(release, role, volume, state):
    """Return the marker file's text, the token file's text or None, and the state records."""
    location = {("data_location", volume): '{"nodes":["a"],"latest":"a","source":""}'}
    marker = "" if role == "agent" or release == "fe80cd3" else str(state)
    if release in ("fe80cd3", "fbde1f3"):
        return marker, None, NO_LEDGER | (location if role == "agent" else {})
    node, token = ("a", f"agent-{TOKEN}") if role == "agent" else ("", TOKEN)
    return marker, token, claim(node, volume, token)


@pytest.fixture
def cluster(serve, tmp_path):
    with private_mount_namespace(), ExitStack() as stack:
        yield Cluster(serve, tmp_path, stack)


@pytest.mark.extended_except("-server", "cef37169-agent", "6f0ac37b-agent")
@pytest.mark.parametrize(
    ("release", "role"),
    [
        ("fe80cd3", "server"),
        *product(["fbde1f3"], ["server", "agent"]),
        *product(["cef37169", "6f0ac37b"], ["server", "agent", "shared"]),
    ],
)
def test_volume_of_an_earlier_release_keeps_its_data_until_a_reset(
    cluster, tmp_path, release, role
):
    state, directory = tmp_path / "state.db", tmp_path / "volumes"
    cluster.start("--state", state)
    volume = cluster.create()
    assert cluster.server.stop() == 0
    marker, token, records = layout(release, role, volume, state)
    file = StateFile(state, VirtualRuntime().lock())
    file.open()
    file.write(records)
    file.close()
    directory.mkdir(mode=0o700)
    (directory / ".mockdriver").write_text(marker)
    (directory / volume / "files").mkdir(parents=True)
    write(directory / volume / "files/file", "hello")
    if token is not None:
        (directory / volume / "owner").write_text(token)
    if release == "6f0ac37b":
        (directory / volume / "mounts").mkdir()
        (directory / volume / "mounts" / ("0" * 64)).write_text(json.dumps(MOUNT_BEFORE_A_REBOOT))

    if role == "server":
        cluster.start("--state", state, "--node", "a", *bind(directory), share_mounts=True)
        node = Node(cluster, "a", cluster.server)
    else:
        shared = role == "shared"
        cluster.start("--state", state, *(bind(directory) if shared else ()))
        flags = (*bind(directory), *["--shared-volumes"] * shared)
        node = cluster.agent("a", *flags, share_mounts=True)

    assert read(mounted_file(node, volume)) == "hello"
    node.unmount(volume)
    cluster.control.state.Reset()
    wait_until(lambda: not (directory / volume).exists(), "the data is removed")
