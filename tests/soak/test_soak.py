"""Short runs of the soak test."""

from __future__ import annotations

from pathlib import Path
from random import Random
from tempfile import TemporaryDirectory

import pytest

from soak.__main__ import Run
from soak.model import Facts, settle, unfinished
from soak.process import LIMIT_SECONDS, Server, Violation


def fake_successful_deletes(server: Server, random: Random, size: float) -> None:
    server.control.faults.add("DeleteVolume", code="OK", name="fake-success")
    server.control.calls("DeleteVolume", fault="fake-success").wait(
        2, timeout_seconds=LIMIT_SECONDS
    )


@pytest.mark.slow
def test_soak_detects_delete_volume_that_succeeds_without_deleting() -> None:
    with pytest.raises(Violation, match=r"(?s)exists after:.* DeleteVolume .* -> OK"):
        Run(seed=1).execute(LIMIT_SECONDS, [fake_successful_deletes])


@pytest.mark.slow
def test_responses_match_server_state_under_disruptions() -> None:
    Run(seed=1, size=0.05).execute(seconds=10)


@pytest.mark.slow
def test_soak_check_completes_attachment_transitions_that_wait_for_cloud_reads():
    with TemporaryDirectory() as directory, Server(Path(directory)) as server:
        server.control.cloud.SetTransitions(attach="after 2 reads")
        server.control.cloud.attach("node-1", "extra")
        server.control.cloud.Release()
        assert unfinished(server) == ["extra on node-1 is attaching and waits for 2 reads"]
        settle(server, Facts(), [])
        assert unfinished(server) == []
