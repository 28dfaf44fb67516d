"""`mockdriver ctl` against a real server."""

from __future__ import annotations

import json
import shlex
import signal
import subprocess
import sys
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path
from unittest import mock

import pytest

from csi_spec import csi_pb2
from mockdriver.client import ControlClient
from mockdriver.client.rpc import Connection
from tests.cli.ctl.runner import CommandResult, ctl
from tests.serving import ServerHandle, environment, serving
from tests.waiting import wait_until


@pytest.fixture(scope="module")
def shared_server() -> Iterator[ServerHandle]:
    with serving() as server:
        yield server


@pytest.fixture
def server(shared_server: ServerHandle) -> ServerHandle:
    """The shared server, reset to its scenario's initial state."""
    with ControlClient(shared_server.path) as control:
        control.state.Reset()
    return shared_server


def run_ok(server: ServerHandle, *args: str) -> CommandResult:
    """Run a command against a server, and assert that it exits with 0."""
    result = ctl(*args, "--endpoint", str(server.path))
    assert result.exit_code == 0, result.stderr
    return result


def probe(server: ServerHandle) -> None:
    with server.connect() as client:
        client.identity.Probe(csi_pb2.ProbeRequest(), timeout=60)


@contextmanager
def following(server: ServerHandle, out: Path, *args: str) -> Iterator[subprocess.Popen[bytes]]:
    """Run `ctl calls --follow` in a subprocess."""
    with (
        out.open("wb") as printed,
        subprocess.Popen(
            [sys.executable, "-m", "mockdriver", "ctl", "calls", "--follow", *args],
            env=environment({"MOCKDRIVER_ENDPOINT": str(server.path)}),
            stdout=printed,
            stderr=subprocess.PIPE,
        ) as process,
    ):
        try:
            yield process
        finally:
            process.kill()


def test_instance_view_reflects_attach_and_detach(server: ServerHandle) -> None:
    run_ok(server, "call", "AddInstanceType", "tiny", "slots=2")
    run_ok(server, "call", "AddInstance", "i-new", "type=tiny", "boot_disk=vol-new-boot")
    run_ok(server, "attach", "i-new", "vol-new", "published")

    row = run_ok(server, "instances", "i-n*").lines[1]
    assert row.split() == ["i-new", "tiny", "region-1a", "2/2", "[BC]"]
    run_ok(server, "detach", "i-new", "vol-new")
    assert "1/2 [B.]" in run_ok(server, "instances", "i-new").stdout


def test_held_call_is_listed_and_released(server: ServerHandle) -> None:
    run_ok(server, "hold", "Probe")
    with server.connect() as client:
        call = client.identity.Probe.future(csi_pb2.ProbeRequest(), timeout=60)
        held = json.loads(run_ok(server, "call", "WaitForHeld", "Probe", "-o", "json").stdout)
        assert run_ok(server, "release").lines == ["released: 1 call, 0 transitions"]
        call.result()

    [number] = held["calls"]
    run_ok(server, "expect", "Probe", "code=OK", f"after={number - 1}", "exactly=1")


@pytest.mark.parametrize(
    ("setting", "notice"),
    [
        ("times=2", ["barrier Probe will hold the next matching call too"]),
        ("calls=1-3", ["barrier Probe may hold later calls too"]),
        ("times=1", []),
        ("calls=first 1", []),
    ],
)
def test_release_reports_whether_later_calls_are_held(server, setting, notice):
    run_ok(server, "hold", "NodeGetInfo")
    run_ok(server, "hold", "Probe", setting)
    with server.connect() as client:
        call = client.identity.Probe.future(csi_pb2.ProbeRequest(), timeout=60)
        run_ok(server, "call", "WaitForHeld", "Probe")
        released = run_ok(server, "release", "Probe")
        call.result()

    assert released.stderr.splitlines()[:1] == notice


def test_faults_command_lists_each_faults_state_and_counters(server):
    assert run_ok(server, "faults").stderr == "no faults\n"
    run_ok(server, "fail", "Probe", "name=once", "delay=1ms", "times=1")
    run_ok(server, "fail", "attach", "name=busy", "error=Throttled")
    run_ok(server, "fail", "Probe", "name=quit", "exit=0", "enabled=false")
    probe(server)

    assert run_ok(server, "faults").lines == [
        "NAME  TARGET  STATE      MATCHED  FIRED  SETTINGS",
        "once  Probe   exhausted  1        1      times=1 delay=1ms",
        "busy  attach  active     0        0      error=Throttled",
        "quit  Probe   disabled   0        0      exit=0",
    ]


def test_faults_remove_deletes_the_named_faults_without_a_warning(server):
    for name in "a", "b", "kept":
        run_ok(server, "fail", "Probe", f"name={name}", "code=INTERNAL")

    removed = run_ok(server, "--strict", "faults", "remove", "a", "b")

    assert removed.stderr == "done\ndone\n"
    assert [line.split()[0] for line in run_ok(server, "faults").lines] == ["NAME", "kept"]


@pytest.mark.parametrize(
    ("names", "exit_code", "message"), [([], 2, "missing argument NAME"), (["typo"], 1, "typo")]
)
def test_faults_remove_requires_an_existing_fault(server, names, exit_code, message):
    result = ctl("faults", "remove", *names, "--endpoint", str(server.path))

    assert result.exit_code == exit_code
    assert message in result.stderr


@pytest.mark.parametrize("rpc", ["ControllerGetNodeInfo", "GetNodeInfo"])
def test_lookup_says_that_a_node_has_no_limit(server, rpc):
    assert "max_volumes_per_node  0 (no limit)" in run_ok(server, "call", rpc, "i-unlimited").lines


def test_volumes_command_lists_csi_names_and_attachments(server):
    capability = 'volume_capabilities={"mount": {}, "access_mode": {"mode": 1}}'
    size = f"capacity_range.required_bytes={3 * 2**30}"
    created = run_ok(server, "call", "CreateVolume", "pvc-1", capability, size, "-o", "json")
    volume_id = created.data["volume"]["volume_id"]
    run_ok(server, "attach", "i-worker-1", volume_id)

    rows = [line.split() for line in run_ok(server, "volumes").lines]

    assert [volume_id, "pvc-1", "3Gi", "region-1a", "i-worker-1"] in rows
    assert run_ok(server, "volumes", "none-*").stderr == "no volumes\n"


def test_csi_call_returns_injected_error_then_succeeds(server: ServerHandle) -> None:
    args = ["call", "ControllerGetNodeInfo", "i-worker-1", "--endpoint", str(server.path)]
    run_ok(server, "fail", "ControllerGetNodeInfo", "code=ABORTED", "times=1", "message=no luck")

    failed = ctl(*args)

    assert (failed.exit_code, failed.stderr) == (1, "Error: ABORTED: no luck\n")
    assert "max_volumes_per_node  23" in ctl(*args).lines


def test_exported_scenario_restores_the_same_disks(server: ServerHandle, tmp_path: Path) -> None:
    run_ok(server, "load", "three-zones")
    run_ok(server, "call", "AddDisk", "vol-extra", "eu-1a")
    exported = tmp_path / "exported.yaml"
    exported.write_text(run_ok(server, "export", "mine").stdout, encoding="utf-8")
    before = run_ok(server, "call", "ListDisks").stdout

    run_ok(server, "load", "kep-6011-example")
    assert run_ok(server, "call", "ListDisks").stdout != before
    run_ok(server, "load", str(exported))

    after = run_ok(server, "call", "ListDisks").stdout
    assert sorted(after.splitlines()) == sorted(before.splitlines())
    assert run_ok(server, "call", "GetScenario").stdout == exported.read_text(encoding="utf-8")
    run_ok(server, "load", "kep-6011-example")


def test_load_reads_utf_16(server, tmp_path):
    file = tmp_path / "exported.yaml"
    file.write_text(run_ok(server, "export").stdout, encoding="utf-16")

    assert run_ok(server, "load", str(file)).lines == ["loaded scenario kep-6011-example"]


def test_load_reports_each_scenario_error_with_its_position(
    server: ServerHandle, tmp_path: Path
) -> None:
    broken = tmp_path / "broken.yaml"
    broken.write_text("scenario: x\nclod: {}\ncloud: {regin: y}\n", encoding="utf-8")

    result = ctl("load", str(broken), "--endpoint", str(server.path))

    assert result.exit_code == 2
    assert "2:1: clod: unknown key" in result.stderr
    assert "3:9: cloud.regin: unknown key" in result.stderr


def test_follow_streams_calls_until_ctrl_c(server: ServerHandle, tmp_path: Path) -> None:
    out = tmp_path / "out"
    with following(server, out, "Probe", "code=OK") as process:
        assert wait_until(lambda: b"NUMBER" in out.read_bytes(), "the headings")
        probe(server)
        assert wait_until(lambda: out.read_bytes().count(b"Probe") == 1, "the call")
        process.send_signal(signal.SIGINT)
        _, errors = process.communicate(timeout=60)

    assert (process.returncode, errors) == (130, b"")


def test_follow_reports_server_shutdown(tmp_path: Path) -> None:
    out = tmp_path / "out"
    with serving() as server, following(server, out, "-o", "json") as process:
        probe(server)
        assert wait_until(lambda: b"Probe" in out.read_bytes(), "the call")
        server.stop()
        _, errors = process.communicate(timeout=60)

    assert process.returncode == 3
    assert errors.startswith(b"Error: cannot reach unix://")
    assert len(errors.splitlines()) == 1


def test_deadline_option_limits_a_held_call(server: ServerHandle) -> None:
    run_ok(server, "hold", "Probe")

    with mock.patch("mockdriver.client.rpc.Connection", wraps=Connection) as connect:
        result = ctl("call", "Probe", "--deadline", "50ms", "--endpoint", str(server.path))

    assert (result.exit_code, "DEADLINE_EXCEEDED" in result.stderr) == (1, True)
    assert {call.args[1] for call in connect.call_args_list} == {0.05}


def test_count_of_zero_is_printed(server):
    assert run_ok(server, "call", "CountCalls", "CreateVolume").lines[0].split() == ["count", "0"]


def test_error_for_a_missing_volume_capability_has_an_example_that_works(server):
    error = ctl("call", "CreateVolume", "data", "--endpoint", str(server.path)).stderr

    [example] = shlex.split(error.partition("for example, ")[2])

    assert "volume_id=" in run_ok(server, "call", "CreateVolume", "data", example).stdout
