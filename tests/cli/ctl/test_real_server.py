"""`mockdriver ctl` against a real server."""

from __future__ import annotations

import json
import signal
import subprocess
import sys
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path

import pytest

from csi_spec import csi_pb2
from mockdriver.client import ControlClient
from tests.cli.ctl.running import Done, ctl
from tests.serving import Serving, environment, serving
from tests.waiting import wait_until


@pytest.fixture(scope="module")
def running() -> Iterator[Serving]:
    with serving() as server:
        yield server


@pytest.fixture
def server(running: Serving) -> Serving:
    """The same server for all tests, each time as its scenario says."""
    with ControlClient(running.path) as control:
        control.state.Reset()
    return running


def at(server: Serving, *words: str) -> Done:
    """Run a command on a server; fails unless it exits with 0."""
    done = ctl(*words, "--endpoint", str(server.path))
    assert done.exit_code == 0, done.stderr
    return done


def probe(server: Serving) -> None:
    """Make a call."""
    with server.connect() as client:
        client.identity.Probe(csi_pb2.ProbeRequest(), timeout=60)


@contextmanager
def following(server: Serving, out: Path, *words: str) -> Iterator[subprocess.Popen[bytes]]:
    """Run `ctl calls --follow` in a process of its own."""
    with (
        out.open("wb") as printed,
        subprocess.Popen(
            [sys.executable, "-m", "mockdriver", "ctl", "calls", "--follow", *words],
            env=environment({"MOCKDRIVER_ENDPOINT": str(server.path)}),
            stdout=printed,
            stderr=subprocess.PIPE,
        ) as process,
    ):
        try:
            yield process
        finally:
            process.kill()


def test_what_is_changed_is_shown(server: Serving) -> None:
    at(server, "call", "AddInstanceType", "tiny", "slots=2")
    at(server, "call", "AddInstance", "i-new", "type=tiny", "boot_disk=vol-new-boot")
    at(server, "attach", "i-new", "vol-by-hand", "published")

    row = at(server, "instances", "i-n*").lines[1]
    assert row.split() == ["i-new", "tiny", "region-1a", "2/2", "[BC]"]
    at(server, "detach", "i-new", "vol-by-hand")
    assert "1/2 [B.]" in at(server, "instances", "i-new").stdout


def test_a_call_is_held_seen_and_released(server: Serving) -> None:
    at(server, "hold", "Probe")
    with server.connect() as client:
        call = client.identity.Probe.future(csi_pb2.ProbeRequest(), timeout=60)
        held = json.loads(at(server, "call", "WaitForHeld", "Probe", "-o", "json").stdout)
        assert at(server, "release").lines == ["released: 1 call, 0 transitions"]
        call.result()

    [number] = held["calls"]
    at(server, "expect", "Probe", "code=OK", f"after={number - 1}", "exactly=1")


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
    at(server, "hold", "NodeGetInfo")
    at(server, "hold", "Probe", setting)
    with server.connect() as client:
        call = client.identity.Probe.future(csi_pb2.ProbeRequest(), timeout=60)
        at(server, "call", "WaitForHeld", "Probe")
        released = at(server, "release", "Probe")
        call.result()

    assert released.stderr.splitlines()[:1] == notice


def test_faults_lists_state_and_counters(server):
    assert at(server, "faults").stderr == "no faults\n"
    at(server, "fail", "Probe", "name=once", "delay=1ms", "times=1")
    at(server, "fail", "attach", "name=busy", "error=Throttled")
    at(server, "fail", "Probe", "name=quit", "exit=0", "enabled=false")
    probe(server)

    assert at(server, "faults").lines == [
        "NAME  TARGET  STATE      MATCHED  ACTED  SETTINGS",
        "once  Probe   exhausted  1        1      times=1 delay=1ms",
        "busy  attach  active     0        0      error=Throttled",
        "quit  Probe   disabled   0        0      exit=0",
    ]


def test_volumes_lists_csi_names_and_attachments(server):
    capability = 'volume_capabilities={"mount": {}, "access_mode": {"mode": 1}}'
    size = f"capacity_range.required_bytes={3 * 2**30}"
    created = at(server, "call", "CreateVolume", "pvc-1", capability, size, "-o", "json")
    volume_id = created.data["volume"]["volume_id"]
    at(server, "attach", "i-worker-1", volume_id)

    rows = [line.split() for line in at(server, "volumes").lines]

    assert [volume_id, "pvc-1", "3Gi", "region-1a", "i-worker-1"] in rows
    assert at(server, "volumes", "none-*").stderr == "no volumes\n"


def test_a_call_of_csi_is_made_and_fails_as_a_fault_says(server: Serving) -> None:
    words = ["call", "ControllerGetNodeInfo", "i-worker-1", "--endpoint", str(server.path)]
    at(server, "fail", "ControllerGetNodeInfo", "code=ABORTED", "times=1", "message=no luck")

    failed = ctl(*words)

    assert (failed.exit_code, failed.stderr) == (1, "Error: ABORTED: no luck\n")
    assert "max_volumes_per_node  23" in ctl(*words).lines


def test_a_scenario_is_loaded_exported_and_loaded_again(server: Serving, tmp_path: Path) -> None:
    at(server, "load", "three-zones")
    at(server, "call", "AddDisk", "vol-extra", "eu-1a")
    exported = tmp_path / "exported.yaml"
    exported.write_text(at(server, "export", "mine").stdout, encoding="utf-8")
    before = at(server, "call", "ListDisks").stdout

    at(server, "load", "kep-6011-example")
    assert at(server, "call", "ListDisks").stdout != before
    at(server, "load", str(exported))

    after = at(server, "call", "ListDisks").stdout
    assert sorted(after.splitlines()) == sorted(before.splitlines())
    assert at(server, "call", "GetScenario").stdout == exported.read_text(encoding="utf-8")
    at(server, "load", "kep-6011-example")


def test_load_reads_utf_16(server, tmp_path):
    file = tmp_path / "exported.yaml"
    file.write_text(at(server, "export").stdout, encoding="utf-16")

    assert at(server, "load", str(file)).lines == ["loaded scenario kep-6011-example"]


def test_mistakes_of_a_scenario_are_told_line_by_line(server: Serving, tmp_path: Path) -> None:
    broken = tmp_path / "broken.yaml"
    broken.write_text("scenario: x\nclod: {}\ncloud: {regin: y}\n", encoding="utf-8")

    done = ctl("load", str(broken), "--endpoint", str(server.path))

    assert done.exit_code == 2
    assert "2:1: clod: unknown key" in done.stderr
    assert "3:9: cloud.regin: unknown key" in done.stderr


def test_calls_are_followed_until_ctrl_c(server: Serving, tmp_path: Path) -> None:
    out = tmp_path / "out"
    with following(server, out, "Probe", "code=OK") as process:
        assert wait_until(lambda: b"NUMBER" in out.read_bytes(), "the headings")
        probe(server)
        assert wait_until(lambda: out.read_bytes().count(b"Probe") == 1, "the call")
        process.send_signal(signal.SIGINT)
        _, errors = process.communicate(timeout=60)

    assert (process.returncode, errors) == (130, b"")


def test_who_follows_a_server_that_stops_is_told(tmp_path: Path) -> None:
    out = tmp_path / "out"
    with serving() as server, following(server, out, "-o", "json") as process:
        probe(server)
        assert wait_until(lambda: b"Probe" in out.read_bytes(), "the call")
        server.stop()
        _, errors = process.communicate(timeout=60)

    assert process.returncode == 3
    assert errors.startswith(b"Error: cannot reach unix://")
    assert len(errors.splitlines()) == 1
