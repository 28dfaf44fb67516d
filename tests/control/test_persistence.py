"""Saved state survives a crash at any point, and an unusable state file is rejected."""

from __future__ import annotations

import shutil
import sqlite3
from collections.abc import Callable
from contextlib import closing
from pathlib import Path
from random import Random
from typing import Any

import pytest

from mockdriver.cloud import CallContext
from mockdriver.cloud.errors import ChangeNotKept
from mockdriver.mounts.mount_table import Published
from mockdriver.mounts.targets import VolumeAccess
from mockdriver.state.state_file import FORMAT, StateFileError
from tests.control.persisted_server import PersistedServer
from tests.control.small_server import SmallServer

ACCESS = VolumeAccess(b"\xff\x00", 1, mount_group="7")


STEPS: list[tuple[str, dict[str, Any]]] = [
    ("Cloud.AddInstance", {"id": "i-9", "type": "small", "boot_disk": "boot-9"}),
    ("Cloud.Attach", {"instance": "i-9", "disk": "new"}),
    ("Cloud.SetTransitions", {"attach": "held", "detach": "after 2 reads", "snapshot": "held"}),
    ("Cloud.AddDiskSnapshot", {"id": "snap", "disk": "free", "tags": {"a": "b"}}),
    ("Cloud.ChangeDisk", {"id": "free", "size_gib": 30, "health": {"Drives": "DEGRADED"}}),
    ("Cloud.Attach", {"instance": "i-9", "disk": "slow"}),
    ("Cloud.Detach", {"instance": "i-1", "disk": "pvc"}),
    ("Cloud.SetQuota", {"api": "attach", "quota": {"burst": 3, "per_second": 1}}),
    ("Cloud.RemoveDisk", {"id": "free"}),
    ("State.SaveSnapshot", {"name": "s"}),
    ("Cloud.RemoveInstance", {"id": "i-1"}),
    ("Cloud.ChangeInstanceType", {"name": "small", "slots": 9}),
    ("State.RestoreSnapshot", {"name": "s"}),
    ("Cloud.Release", {}),
    ("State.Reset", {}),
    ("Cloud.AddZone", {"name": "zone-c"}),
    ("State.LoadScenario", {"name": "three-zones"}),
]


@pytest.fixture
def server(tmp_path: Path) -> PersistedServer:
    return PersistedServer(tmp_path / "state.db")


def test_state_is_restored_after_every_kind_of_change(server: PersistedServer) -> None:
    for rpc, fields in STEPS:
        server.call(rpc, **fields)
        assert PersistedServer(server.crash(), "scenario: other").contents() == server.contents(), (
            rpc
        )


def test_mount_tables_are_restored_from_the_state_file(
    server: PersistedServer, tmp_path: Path
) -> None:
    table, target = server.server.state.mounts.of_node("i-1"), str(tmp_path / "target")
    table.staged["pvc", "/staging"] = ACCESS
    table.published[target] = Published("pvc", ACCESS, None)
    after = PersistedServer(server.crash())
    assert after.contents() == server.contents()
    assert Path(target).is_dir(), "the restored target must exist on disk"
    del table.published[target]
    assert PersistedServer(server.crash()).contents() == server.contents() != after.contents()


def test_pending_transitions_keep_their_remaining_time(server: PersistedServer) -> None:
    server.call("Cloud.SetTransitions", detach="after 10s", snapshot="after 20s")
    server.call("Cloud.Detach", instance="i-1", disk="pvc")
    server.call("Cloud.AddDiskSnapshot", id="snap", disk="free")
    server.runtime.advance(4)
    server.call("Cloud.AddZone", name="later")
    after = PersistedServer(server.crash())
    assert after.call("Cloud.GetAttachment", instance="i-1", disk="pvc").waits_for == "6s"
    assert after.call("Cloud.GetDiskSnapshot", id="snap").waits_for == "16s"


def test_ids_are_not_reused_after_a_reset_or_restart(server: PersistedServer) -> None:
    def new_disk(server: SmallServer) -> str:
        caller = CallContext(server.runtime)
        disk = server.cloud.api.create_disk("zone-a", 1, caller)
        server.cloud.api.delete_disk(disk.id, caller)
        return disk.id

    ids = [new_disk(server)]
    server.call("State.Reset")
    ids.append(new_disk(server))
    ids.append(new_disk(PersistedServer(server.crash())))
    assert len(set(ids)) == 3, ids


def test_reset_after_a_restart_returns_to_the_scenario(server: PersistedServer) -> None:
    initial = server.data("State.ExportScenario")["yaml"]
    server.call("Cloud.Attach", instance="i-2", disk="new")
    after = PersistedServer(server.crash())
    after.call("State.Reset")
    assert after.data("State.ExportScenario")["yaml"] == initial


def test_reset_state_option_discards_a_damaged_state_file(server: PersistedServer) -> None:
    initial = server.contents()
    server.call("Cloud.Attach", instance="i-2", disk="new")
    copy_path = server.crash()
    copy_path.write_bytes(copy_path.read_bytes()[:5000])
    assert PersistedServer(copy_path, reset=True).contents() == initial


# ---------------------------------------------------------------------------------- unusable files


@pytest.mark.extended
def test_damaged_state_file_yields_an_earlier_state_or_is_rejected(server: PersistedServer) -> None:
    history = [server.contents()]
    additions = [("Cloud.AddDisk", {"id": f"disk-{number}"}) for number in range(400)]
    for rpc, fields in (*STEPS, *additions):
        server.call(rpc, **fields)
        history.append(server.contents())
    random, outcomes = Random(1), {"rejected": 0, "opened": 0}
    for number in range(200):
        copy_path, suffixes = server.crash(), ["", "-wal"]
        if number % 2:
            PersistedServer(copy_path).state.close()  # Closing removes the write-ahead log.
            suffixes = [""]
        damaged = Path(f"{copy_path}{random.choice(suffixes)}")
        content = bytearray(damaged.read_bytes())
        if random.random() < 0.3:
            del content[random.randrange(len(content)) :]
        else:
            for _ in range(random.choice([1, 1, 20])):
                content[random.randrange(len(content))] ^= 1 << random.randrange(8)
        damaged.write_bytes(content)
        before = {path: path.read_bytes() for path in copy_path.parent.glob(f"{copy_path.name}*")}
        try:
            restored = PersistedServer(copy_path).contents()
        except StateFileError:
            outcomes["rejected"] += 1
            after = {
                path: path.read_bytes() for path in copy_path.parent.glob(f"{copy_path.name}*")
            }
            assert after == before, "a rejected file must not be modified"
        else:
            outcomes["opened"] += 1
            assert restored in history, f"variant {number}"
    assert min(outcomes.values()) > 30, outcomes


def _foreign_database(path: Path) -> None:
    with closing(sqlite3.connect(path)) as database:
        database.execute("create table t (x)")


def _newer_format(path: Path) -> None:
    PersistedServer(path).state.close()
    with closing(sqlite3.connect(path)) as database:
        database.execute(f"pragma user_version = {FORMAT + 1}")


@pytest.mark.parametrize(
    ("create_file", "message"),
    [
        (_foreign_database, "is not a mockdriver state file"),
        (_newer_format, f"has format {FORMAT + 1}, but .* reads format {FORMAT}"),
        (lambda path: path.write_text("scenario: x"), "is not a mockdriver state file"),
        (lambda path: path.mkdir(), "is not a regular file"),
    ],
)
def test_state_file_of_another_program_or_a_newer_version_is_rejected(
    tmp_path: Path, create_file: Callable[[Path], object], message: str
) -> None:
    create_file(tmp_path / "file")
    with pytest.raises(StateFileError, match=message):
        PersistedServer(tmp_path / "file")


def _foreign_database_in_its_log(path):
    with closing(sqlite3.connect(f"{path}.open")) as database:
        database.executescript("pragma journal_mode = wal; create table t (x)")
        for suffix in ("", "-wal"):
            shutil.copyfile(f"{path}.open{suffix}", f"{path}{suffix}")


@pytest.mark.parametrize(
    "create_file",
    [_foreign_database, _foreign_database_in_its_log, lambda path: path.write_text("hi")],
)
def test_reset_state_option_does_not_overwrite_files_of_other_programs(tmp_path, create_file):
    create_file(tmp_path / "file")
    before = {path: path.read_bytes() for path in tmp_path.iterdir()}
    with pytest.raises(StateFileError, match="is not a mockdriver state file"):
        PersistedServer(tmp_path / "file", reset=True)
    assert {path: path.read_bytes() for path in tmp_path.iterdir()} == before


@pytest.mark.parametrize("reset", [False, True])
def test_database_without_tables_is_treated_as_a_new_state_file(server, tmp_path, reset):
    with closing(sqlite3.connect(tmp_path / "file")) as database:
        database.execute("pragma journal_mode = wal")
    assert PersistedServer(tmp_path / "file", reset=reset).contents() == server.contents()


def test_state_file_is_complete_without_its_write_ahead_log(server):
    for rpc, fields in STEPS:
        server.call(rpc, **fields)
        copy = server.crash()
        Path(f"{copy}-wal").unlink()
        assert PersistedServer(copy).contents() == server.contents(), rpc


def test_interrupted_checkpoint_recovers_from_the_log_or_is_rejected(server):
    before = server.path.read_bytes()
    server.call("Cloud.AddInstance", id="i-9", attached=[f"disk-{n}" for n in range(50)])
    after = server.path.read_bytes()
    assert len(after) > len(before)
    for written in range(4096, len(after), 4096):
        with_log, without_log = server.crash(), server.path.with_name("copy")
        for path in (with_log, without_log):
            path.write_bytes(after[:written] + before[written:])
        assert PersistedServer(with_log).contents() == server.contents()
        with pytest.raises(StateFileError, match="is damaged"):
            PersistedServer(without_log)


def test_state_file_record_with_an_unknown_field_is_rejected(server):
    server.state._file.write({("zone", 1): '{"name":"zone-a","future":1}'})
    with pytest.raises(StateFileError, match=r"(?s)cannot read.*future"):
        PersistedServer(server.crash())


@pytest.mark.parametrize("reset", [False, True])
def test_state_file_in_use_by_another_server_is_rejected(
    server: PersistedServer, reset: bool
) -> None:
    # SQLite's locks also exclude a second connection from the same process.
    with pytest.raises(StateFileError, match="is in use by another process"):
        PersistedServer(server.path, reset=reset)
    server.call("Cloud.AddZone", name="zone-c")


def test_failed_state_file_write_rolls_back_the_change(
    server: PersistedServer, monkeypatch: pytest.MonkeyPatch
) -> None:
    def fail_to_write(*_: object) -> None:
        raise ChangeNotKept("database or disk is full")

    server.call("Cloud.SetQuota", api="attach", quota={"delay": "1s"})
    server.call("Faults.CreateFault", fault={"rpc": "Probe", "code": "INTERNAL"})
    before = server.contents()
    monkeypatch.setattr(server.state._file, "write", fail_to_write)
    for rpc, fields in (STEPS[0], ("Cloud.SetQuota", {"api": "attach"}), STEPS[-1], STEPS[-3]):
        with pytest.raises(ChangeNotKept):
            server.call(rpc, **fields)
    monkeypatch.undo()
    assert len(server.call("Faults.ListFaults").faults) == 1
    assert server.contents() == before
    assert PersistedServer(server.crash()).contents() == before
