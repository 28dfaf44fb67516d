"""`serve --state`: restarts after SIGKILL, write failures and failed starts."""

from __future__ import annotations

import resource
import signal
from pathlib import Path

import grpc
import pytest

from csi_spec import csi_pb2
from mockdriver.client import ControlClient
from soak.__main__ import Run
from soak.attacks import many_kills
from tests.control.persisted_server import PersistedServer
from tests.requests import call_ok, create
from tests.serving import ServerHandle, serving


def create_volume(server: ServerHandle, name: str) -> str:
    with server.connect() as csi:
        return str(call_ok(csi.controller.CreateVolume, create(name)).volume.volume_id)


def volumes(server: ServerHandle) -> set[str]:
    with server.connect() as csi:
        response = call_ok(csi.controller.ListVolumes, csi_pb2.ListVolumesRequest())
        return {entry.volume.volume_id for entry in response.entries}


def test_state_survives_a_killed_server(tmp_path: Path) -> None:
    state = tmp_path / "state.db"
    with serving("--state", state) as server:
        volume_id = create_volume(server, "pvc-1")
        with serving("--state", state, ready=False) as second:
            assert second.exit_code() == 2
            assert "state.db is in use by another process" in second.log()
        server.send(signal.SIGKILL)
        server.exit_code()
    with serving("--state", state, "--scenario", "three-zones") as server:
        assert create_volume(server, "pvc-1") == volume_id
        assert f'"volume_id": "{volume_id}", "node_id": "i-worker-1"' in server.stdout()
        assert server.stop() == 0
        assert "state.db instead of the cloud of scenario three-zones" in server.log()
    with serving("--state", state, "--reset-state") as server:
        assert volume_id not in volumes(server)


def test_change_is_rolled_back_if_it_cannot_be_persisted(tmp_path: Path) -> None:
    state = tmp_path / "state.db"
    with serving("--state", state) as server:
        resource.prlimit(server.process.pid, resource.RLIMIT_FSIZE, (60_000, 60_000))
        before = volumes(server)
        created, write_error = set[str](), None
        while write_error is None:
            try:
                created.add(create_volume(server, f"pvc-{len(created)}"))
            except grpc.RpcError as error:
                write_error = error
        assert write_error.code() is grpc.StatusCode.UNAVAILABLE
        assert "the change could not be written to the state file" in str(write_error.details())
        assert volumes(server) == before | created
        server.send(signal.SIGKILL)
        server.exit_code()
    with serving("--state", state) as server:
        assert volumes(server) == before | created


@pytest.mark.extended
@pytest.mark.slow
def test_acknowledged_changes_survive_20_kills() -> None:
    Run(seed=1, size=0.34).execute(seconds=1, attacks=[many_kills])


@pytest.mark.parametrize("state", ["old.db", "new.db"])
@pytest.mark.parametrize(
    ("flags", "exit_code"),
    [
        (("--nodes", "unknown*"), 1),
        (("--endpoint", "missing/csi.sock"), 1),
        (("--control-endpoint", "stdout"), 1),
        (("--metrics", "127.0.0.1"), 1),
        (("--ready-file", "missing/ready.json"), 1),
        (("--journal", "missing/calls.jsonl"), 2),
        (("--journal", "STATE"), 2),
        (("--kubelet-registration-dir", "stdout/{node}"), 1),
    ],
    ids=lambda value: " ".join(value) if isinstance(value, tuple) else None,
)
def test_failed_start_changes_no_files(tmp_path, state, flags, exit_code):
    PersistedServer(tmp_path / "old.db").state.close()
    before = (tmp_path / "old.db").read_bytes()
    with serving(
        *("--state", tmp_path / state, "--reset-state", "--journal", tmp_path / "calls.jsonl"),
        *("--node-socket-dir", "nodes"),
        *(tmp_path / state if flag == "STATE" else flag for flag in flags),
        ready=False,
    ) as server:
        assert server.exit_code() == exit_code
        assert server.log().splitlines()[-1].startswith("Error: ")
        assert {path.name for path in server.directory.iterdir()} == {"stdout", "stderr"}
    assert {path.name: path.read_bytes() for path in tmp_path.iterdir()} == {"old.db": before}


def test_shutdown_interrupts_a_slow_cloud_call():
    scenario = "{scenario: s, cloud: {instances: [{id: n}], api: {create_disk: {delay: 1h}}}}"
    with serving("--grace-seconds", "0", scenario=scenario) as server:
        with server.connect() as csi, ControlClient(server.path) as control:
            call = csi.controller.CreateVolume.future(create("slow"))
            control.calls("CreateVolume").wait(arrived=True)
            call.cancel()
        assert server.stop() == 0


def test_scenario_that_is_too_large_for_the_state_file_is_refused(tmp_path: Path) -> None:
    segments = ", ".join(f"k{n}: {'v' * 250}" for n in range(1_000))
    text = f"scenario: s\ncloud: {{instances: {{count: 2000, topology: {{{segments}}}}}}}"
    (tmp_path / "s.yaml").write_text(text)

    options = ("--state", tmp_path / "state.db", "--scenario", tmp_path / "s.yaml")
    with serving(*options, ready=False) as server:
        assert server.exit_code() == 1
        assert "cloud.instances need 500 MiB; the limit is 256 MiB" in server.log()
