"""Short runs of the soak test."""

from __future__ import annotations

from math import inf
from pathlib import Path
from random import Random
from tempfile import TemporaryDirectory

import pytest

from csi_spec.csi_pb2_grpc import ControllerStub, NodeStub
from soak import history
from soak.__main__ import Run
from soak.impatient_client import NODE, ImpatientClient
from soak.model import Facts, settle, unfinished
from soak.process import LIMIT_SECONDS, Server, Violation


def fake_successful_deletes(server: Server, random: Random, size: float) -> None:
    server.control.faults.add("DeleteVolume", code="OK", name="fake-success")
    server.control.calls("DeleteVolume", fault="fake-success").wait(
        2, timeout_seconds=LIMIT_SECONDS
    )


@pytest.mark.slow
@pytest.mark.usefixtures("forked_drivers")
def test_soak_detects_delete_volume_that_succeeds_without_deleting() -> None:
    with pytest.raises(Violation, match=r"(?s)exists after:.* DeleteVolume .* -> OK"):
        Run(seed=1).execute(LIMIT_SECONDS, [fake_successful_deletes])


@pytest.mark.extended
@pytest.mark.slow
def test_responses_match_server_state_under_disruptions() -> None:
    Run(seed=1, size=0.05).execute(seconds=10)


@pytest.mark.extended
@pytest.mark.slow
def test_soak_check_completes_attachment_transitions_that_wait_for_cloud_reads():
    with TemporaryDirectory() as directory, Server(Path(directory)) as server:
        server.control.cloud.SetTransitions(attach="after 2 reads")
        server.control.cloud.attach("node-1", "extra")
        server.control.cloud.Release()
        assert unfinished(server) == ["extra on node-1 is attaching and waits for 2 reads"]
        settle(server, Facts(), [])
        assert unfinished(server) == []


@pytest.mark.extended
@pytest.mark.slow
def test_history_check_passes_with_a_state_file_and_an_agent():
    setup = history.Setup("slow", state=True, agent=True, mounts="directory")

    assert history.check(setup, seed=1, seconds=0.5, clients=4)["OK"] > 0


@pytest.mark.slow
def test_history_check_detects_an_unpublish_without_effect(mockdriver_factory, tmp_path):
    driver = mockdriver_factory({"scenario": "s", "cloud": {"instances": [{"id": NODE}]}})
    driver.fail("ControllerUnpublishVolume", code="OK")
    stubs = ControllerStub(driver.channel()), NodeStub(driver.channel())

    violation = ImpatientClient("client", driver, stubs, tmp_path).run(end=inf)

    assert "ControllerPublishVolume is in effect after ControllerUnpublishVolume" in violation
