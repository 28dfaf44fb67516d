"""The public surface and the stored data of earlier releases still work.

The directories next to this file were written by the releases they are named after. Do not update
them to make a test pass.
"""

import json
import shutil
from pathlib import Path

import grpc
import pytest
import yaml
from click.testing import CliRunner

from mockdriver.cli import main
from mockdriver.explore import known_file
from mockdriver.relay import relay_pb2
from mockdriver.scenario.build import PUBLISHED_TAGS
from mockdriver.testing import start
from tests.agent.cluster import free_address
from tests.compat.surface import call, differences, reflected_server, surface

HERE = Path(__file__).parent
RELEASES_WITH_AGENTS = [
    "fbde1f3",
    "cef37169",
    "6f0ac37b",
    "9bbacc00",
    "88af01d3",
    "7b2d52ef",
    "7eb67efb",
]


def test_public_api_of_each_earlier_release_still_exists():
    current = surface()

    missing = [
        (release, section, line)
        for release in ("fe80cd3", *RELEASES_WITH_AGENTS)
        for section, lines in json.loads((HERE / release / "surface.json").read_text()).items()
        for line in lines
        if line not in current[section]
    ]

    assert missing == []


def changed_responses(release, send):
    """Replay the calls that a release recorded, and return the differences in the responses."""
    changed = []
    for recorded in json.loads((HERE / release / "answers.json").read_text()):
        response = send(recorded["call"], recorded["request"], recorded.get("node", ""))
        if "apis" in response:  # Compared by name, because APIs may be added.
            response["apis"] = {api["name"]: api for api in response["apis"]}
        changed += differences(recorded["answer"], response, recorded["call"])
    return changed


def test_state_file_of_release_fe80cd3_gives_the_recorded_responses(tmp_path):
    state = shutil.copyfile(HERE / "fe80cd3" / "state.db", tmp_path / "state.db")

    with reflected_server("--state", state) as server:
        assert changed_responses("fe80cd3", server.call) == []


@pytest.mark.parametrize("release", RELEASES_WITH_AGENTS)
def test_state_file_with_agents_gives_the_recorded_csi_and_agent_responses(release, tmp_path):
    state = shutil.copyfile(HERE / release / "state.db", tmp_path / "state.db")
    scenario, address = HERE / release / "state.yaml", free_address()

    with (
        reflected_server("--state", state, "--scenario", scenario, "--agents", address) as server,
        grpc.insecure_channel(address, [("grpc.enable_http_proxy", 0)]) as agents,
    ):

        def send(path, request, node):
            if not path.startswith("mockdriver.relay."):
                return server.call(path, request, node)
            metadata = [("mockdriver-node-bin", node.encode())]
            return call(agents, relay_pb2.DESCRIPTOR.pool, path, request, metadata)

        assert changed_responses(release, send) == []


@pytest.mark.usefixtures("forked_drivers")
def test_published_volume_in_an_earlier_state_file_accepts_any_first_mode(tmp_path):
    state = shutil.copyfile(HERE / "88af01d3" / "state.db", tmp_path / "state.db")
    capability = {"block": {}, "access_mode": {"mode": "SINGLE_NODE_MULTI_WRITER"}}

    with start(HERE / "88af01d3" / "state.yaml", serve_options=["--state", str(state)]) as driver:
        attachments = driver.cloud.ListAttachments().attachments
        old = next(item for item in attachments if dict(item.tags) == PUBLISHED_TAGS)
        driver.csi.controller.ControllerPublishVolume(
            volume_id=old.disk, node_id=old.instance, volume_capability=capability
        )
        driver.restart()

        new = driver.cloud.GetAttachment(instance=old.instance, disk=old.disk)
        assert new.tags["csi-access-mode"] == "SINGLE_NODE_MULTI_WRITER"


# After fbde1f3, a release's directory has only the stories that it added.
@pytest.mark.parametrize("release", ["ae3c9b1", "fe80cd3", "fbde1f3", "7b2d52ef"])
def test_scenarios_of_earlier_releases_still_pass(release):
    files = sorted(map(str, (HERE / release / "scenarios").iterdir()))

    result = CliRunner().invoke(main, ["play", *files])

    assert result.exit_code == 0, result.output


@pytest.mark.parametrize("release", ["9bbacc00", "88af01d3", "7b2d52ef"])
def test_known_findings_of_earlier_releases_load_whole(release):
    file = HERE / release / "known-findings.yaml"

    entries = known_file.read(file)

    loaded = [entry.model_dump(mode="json", exclude_unset=True) for entry in entries]
    assert loaded == yaml.safe_load(file.read_text())


def test_compatibility_diff_reports_changes_but_not_additions():
    found = differences({"a": [1], "b": 2}, {"a": [3], "c": 4}, "x")

    assert list(found) == ["x.a[0]: expected 1, got 3", "x.b: expected 2, got None"]
