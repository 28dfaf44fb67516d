"""A state outlives its process: all of it, whenever that ends, or the file is refused."""

from __future__ import annotations

import shutil
import sqlite3
from collections.abc import Callable
from contextlib import closing
from itertools import count
from pathlib import Path
from random import Random
from typing import Any

import pytest

from mockdriver.cloud import CallContext
from mockdriver.cloud.errors import ChangeNotKept
from mockdriver.driver.mounts.mount_table import Published
from mockdriver.driver.mounts.targets import VolumeAccess
from mockdriver.runtime import VirtualRuntime
from mockdriver.state.persistence import StatePersister
from mockdriver.state.state_file import FORMAT, StateFileError
from tests.control.small_server import SCENARIO, SmallServer

USE = VolumeAccess(b"\xff\x00", 1, mount_group="7")


class PersistedServer(SmallServer):
    """A mock with a state; `crash` leaves what a killed process would leave."""

    def __init__(self, path: Path, scenario: str = SCENARIO, *, start_over: bool = False) -> None:
        super().__init__(scenario, VirtualRuntime())
        self.path = path
        self.state = StatePersister(path, self.server.world, start_over=start_over)
        self.state.open()
        self.state.follow()
        self._crashes = count(1)

    def seen(self) -> Any:
        store, mounts = self.cloud.core.store, self.server.world.mounts
        records = {table.kind: table.items() for table in store.tables}
        return records, mounts.state()

    def crash(self) -> Path:
        """Copy the files as they are, without closing them."""
        left = self.path.with_name(f"left-{next(self._crashes)}")
        for ending in ("", "-wal"):
            shutil.copyfile(f"{self.path}{ending}", f"{left}{ending}")
        return left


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
def world(tmp_path: Path) -> PersistedServer:
    return PersistedServer(tmp_path / "state.db")


def test_the_next_process_goes_on_after_any_change(world: PersistedServer) -> None:
    for rpc, fields in STEPS:
        world.call(rpc, **fields)
        assert PersistedServer(world.crash(), "scenario: other").seen() == world.seen(), rpc


def test_what_is_mounted_is_kept_too(world: PersistedServer, tmp_path: Path) -> None:
    table, target = world.server.world.mounts.of_node("i-1"), str(tmp_path / "target")
    table.staged["pvc", "/staging"] = USE
    table.published[target] = Published("pvc", USE, None)
    after = PersistedServer(world.crash())
    assert after.seen() == world.seen()
    assert Path(target).is_dir(), "what the table says is there"
    del table.published[target]
    assert PersistedServer(world.crash()).seen() == world.seen() != after.seen()


def test_time_goes_on_while_nobody_is_there(world: PersistedServer) -> None:
    world.call("Cloud.SetTransitions", detach="after 10s", snapshot="after 20s")
    world.call("Cloud.Detach", instance="i-1", disk="pvc")
    world.call("Cloud.AddDiskSnapshot", id="snap", disk="free")
    world.runtime.advance(4)
    world.call("Cloud.AddZone", name="later")
    after = PersistedServer(world.crash())
    assert after.call("Cloud.GetAttachment", instance="i-1", disk="pvc").waits_for == "6s"
    assert after.call("Cloud.GetDiskSnapshot", id="snap").waits_for == "16s"


def test_an_id_is_never_given_twice(world: PersistedServer) -> None:
    def new_disk(world: SmallServer) -> str:
        caller = CallContext(world.runtime)
        disk = world.cloud.api.create_disk("zone-a", 1, caller)
        world.cloud.api.delete_disk(disk.id, caller)
        return disk.id

    given = [new_disk(world)]
    world.call("State.Reset")
    given.append(new_disk(world))
    given.append(new_disk(PersistedServer(world.crash())))
    assert len(set(given)) == 3, given


def test_a_reset_goes_back_to_the_scenario(world: PersistedServer) -> None:
    at_first = world.data("State.ExportScenario")["yaml"]
    world.call("Cloud.Attach", instance="i-2", disk="new")
    after = PersistedServer(world.crash())
    after.call("State.Reset")
    assert after.data("State.ExportScenario")["yaml"] == at_first


def test_starting_over_drops_what_was_there(world: PersistedServer) -> None:
    at_first = world.seen()
    world.call("Cloud.Attach", instance="i-2", disk="new")
    left = world.crash()
    left.write_bytes(left.read_bytes()[:5000])  # however damaged it is
    assert PersistedServer(left, start_over=True).seen() == at_first


# ------------------------------------------------------------------------------- what is refused


def test_a_damaged_file_is_what_once_was_true_or_refused(world: PersistedServer) -> None:
    once_true = [world.seen()]
    many = [("Cloud.AddDisk", {"id": f"disk-{number}"}) for number in range(400)]
    for rpc, fields in (*STEPS, *many):
        world.call(rpc, **fields)
        once_true.append(world.seen())
    random, outcomes = Random(1), {"refused": 0, "opened": 0}
    for number in range(200):
        left, victims = world.crash(), ["", "-wal"]
        if number % 2:
            PersistedServer(left).state.close()  # so all is in the file itself
            victims = [""]
        victim = Path(f"{left}{random.choice(victims)}")
        content = bytearray(victim.read_bytes())
        if random.random() < 0.3:
            del content[random.randrange(len(content)) :]
        else:
            for _ in range(random.choice([1, 1, 20])):
                content[random.randrange(len(content))] ^= 1 << random.randrange(8)
        victim.write_bytes(content)
        before = {path: path.read_bytes() for path in left.parent.glob(f"{left.name}*")}
        try:
            seen = PersistedServer(left).seen()
        except StateFileError:
            outcomes["refused"] += 1
            after = {path: path.read_bytes() for path in left.parent.glob(f"{left.name}*")}
            assert after == before, "a refused file stays as it is"
        else:
            outcomes["opened"] += 1
            assert seen in once_true, f"variant {number}"
    assert min(outcomes.values()) > 30, outcomes


def _another_programs(path: Path) -> None:
    sqlite3.connect(path).execute("create table t (x)").connection.commit()


def _newer(path: Path) -> None:
    PersistedServer(path).state.close()
    sqlite3.connect(path).execute(f"pragma user_version = {FORMAT + 1}").connection.commit()


@pytest.mark.parametrize(
    ("make", "problem"),
    [
        (_another_programs, "is not a mockdriver state file"),
        (_newer, f"has format {FORMAT + 1}, but .* reads format {FORMAT}"),
        (lambda path: path.write_text("scenario: x"), "is not a mockdriver state file"),
        (lambda path: path.mkdir(), "is not a regular file"),
    ],
)
def test_a_file_that_is_no_state_is_refused(
    tmp_path: Path, make: Callable[[Path], object], problem: str
) -> None:
    make(tmp_path / "file")
    with pytest.raises(StateFileError, match=problem):
        PersistedServer(tmp_path / "file")


def _foreign_database_in_its_log(path):
    with closing(sqlite3.connect(f"{path}.open")) as database:
        database.executescript("pragma journal_mode = wal; create table t (x)")
        for suffix in ("", "-wal"):
            shutil.copyfile(f"{path}.open{suffix}", f"{path}{suffix}")


@pytest.mark.parametrize(
    "make", [_another_programs, _foreign_database_in_its_log, lambda path: path.write_text("hi")]
)
def test_reset_leaves_foreign_files_unchanged(tmp_path, make):
    make(tmp_path / "file")
    before = {path: path.read_bytes() for path in tmp_path.iterdir()}
    with pytest.raises(StateFileError, match="is not a mockdriver state file"):
        PersistedServer(tmp_path / "file", start_over=True)
    assert {path: path.read_bytes() for path in tmp_path.iterdir()} == before


@pytest.mark.parametrize("start_over", [False, True])
def test_database_without_tables_counts_as_new(world, tmp_path, start_over):
    with closing(sqlite3.connect(tmp_path / "file")) as database:
        database.execute("pragma journal_mode = wal")
    assert PersistedServer(tmp_path / "file", start_over=start_over).seen() == world.seen()


def test_file_is_complete_without_its_log(world):
    for rpc, fields in STEPS:
        world.call(rpc, **fields)
        copy = world.crash()
        Path(f"{copy}-wal").unlink()
        assert PersistedServer(copy).seen() == world.seen(), rpc


def test_interrupted_checkpoint_recovers_from_the_log_or_is_refused(world):
    before = world.path.read_bytes()
    world.call("Cloud.AddInstance", id="i-9", attached=[f"disk-{n}" for n in range(50)])
    after = world.path.read_bytes()
    assert len(after) > len(before)
    for written in range(4096, len(after), 4096):
        with_log, without_log = world.crash(), world.path.with_name("copy")
        for path in (with_log, without_log):
            path.write_bytes(after[:written] + before[written:])
        assert PersistedServer(with_log).seen() == world.seen()
        with pytest.raises(StateFileError, match="is damaged"):
            PersistedServer(without_log)


def test_record_with_an_unknown_field_is_refused(world):
    world.state._file.write({("zone", 1): '{"name":"zone-a","future":1}'})
    with pytest.raises(StateFileError, match=r"(?s)cannot read.*future"):
        PersistedServer(world.crash())


@pytest.mark.parametrize("start_over", [False, True])
def test_a_file_in_use_is_refused(world: PersistedServer, start_over: bool) -> None:
    # SQLite knows the connections of its own process apart only by their locks.
    with pytest.raises(StateFileError, match="is in use by another process"):
        PersistedServer(world.path, start_over=start_over)
    world.call("Cloud.AddZone", name="zone-c")


def test_a_change_that_cannot_be_written_has_not_happened(
    world: PersistedServer, monkeypatch: pytest.MonkeyPatch
) -> None:
    def refuse(*_: object) -> None:
        raise ChangeNotKept("database or disk is full")

    world.call("Cloud.SetQuota", api="attach", quota={"delay": "1s"})
    world.call("Faults.CreateFault", fault={"rpc": "Probe", "code": "INTERNAL"})
    before = world.seen()
    monkeypatch.setattr(world.state._file, "write", refuse)
    for rpc, fields in (STEPS[0], ("Cloud.SetQuota", {"api": "attach"}), STEPS[-1], STEPS[-3]):
        with pytest.raises(ChangeNotKept):
            world.call(rpc, **fields)
    monkeypatch.undo()
    assert len(world.call("Faults.ListFaults").faults) == 1
    assert world.seen() == before
    assert PersistedServer(world.crash()).seen() == before
