"""Starting a server when a socket or another file already exists at its path."""

from __future__ import annotations

import os
import signal
import socket
from collections.abc import Callable, Iterator
from contextlib import ExitStack, contextmanager
from pathlib import Path
from tempfile import TemporaryDirectory

import grpc
import pytest

from mockdriver.co.csi_client import CsiClient
from mockdriver.endpoint import EndpointError
from mockdriver.server.sockets import name_to_bind, prepare_socket_path
from tests.conftest import Serve
from tests.requests import begin_publish, is_ready, published_ids
from tests.server.in_process import listening, make
from tests.waiting import wait_until

NOBODY = 65534


@pytest.fixture
def directory() -> Iterator[Path]:
    """A world-readable temporary directory."""
    with TemporaryDirectory(prefix="mockdriver-test-") as name:
        Path(name).chmod(0o755)
        yield Path(name)


def responds(path: Path) -> bool:
    """Return whether Probe succeeds on a socket."""
    with CsiClient(path) as client:
        return is_ready(client)


def make_stale_socket(path: Path) -> None:
    """Create a socket without a listener, as a killed process leaves behind."""
    with socket.socket(socket.AF_UNIX) as stale:
        stale.bind(str(path))


@contextmanager
def another_listener(path: Path, backlog: int = 5) -> Iterator[None]:
    """Listen on `path` like an unrelated process, without accepting connections."""
    with socket.socket(socket.AF_UNIX) as other:
        other.bind(str(path))
        other.listen(backlog)
        yield


@contextmanager
def as_nobody() -> Iterator[None]:
    """Drop root privileges, if any, for the duration of the block.

    Permission tests need this, because root can write anywhere. The real user ID must change as
    well as the effective one, because os.access checks the real one.
    """
    if os.getuid() != 0:
        yield
        return
    os.setreuid(NOBODY, 0)  # Keeps 0 as the saved user ID, so that root can be restored.
    os.seteuid(NOBODY)
    try:
        yield
    finally:
        os.seteuid(0)
        os.setreuid(0, 0)


def test_server_replaces_the_stale_socket_of_a_killed_server(serve: Serve, directory: Path) -> None:
    path = directory / "csi.sock"
    killed = serve(endpoint=path)
    killed.send(signal.SIGKILL)
    assert killed.exit_code() == -signal.SIGKILL
    assert path.is_socket(), "a killed process cannot clean up"

    second = serve(endpoint=path)

    assert responds(path)
    assert second.stop() == 0
    assert list(directory.iterdir()) == []


def test_server_removes_a_stale_temporary_socket(directory: Path) -> None:
    path = directory / "csi.sock"
    make_stale_socket(name_to_bind(path))

    with listening(path):
        assert [item.name for item in directory.iterdir()] == ["csi.sock"]


def test_socket_in_use_is_rejected_without_disturbing_its_server(serve: Serve) -> None:
    first = serve()

    second = serve(endpoint=first.path, ready=False)

    assert second.exit_code() == 1
    assert second.log() == (
        f"Error: endpoint '{first.path}': the socket is in use by another process; stop it "
        "or choose another path\n"
    )
    assert responds(first.path)
    assert first.stop() == 0


def test_listener_with_a_full_backlog_counts_as_in_use(directory: Path) -> None:
    path = directory / "csi.sock"
    with another_listener(path, backlog=0), ExitStack() as stack:
        for _ in range(3):  # Fill the listener's backlog.
            client = stack.enter_context(socket.socket(socket.AF_UNIX))
            client.setblocking(False)
            client.connect_ex(str(path))

        with pytest.raises(EndpointError, match="in use"):
            prepare_socket_path(path)
        assert path.is_socket()


def make_file(path: Path) -> None:
    path.write_text("precious")


def make_dangling_link(path: Path) -> None:
    path.symlink_to(path.parent / "nowhere")


def make_pipe(path: Path) -> None:
    os.mkfifo(path)


@pytest.mark.parametrize("create", [make_file, Path.mkdir, make_dangling_link, make_pipe])
def test_non_socket_file_is_rejected_and_preserved(
    create: Callable[[Path], None], directory: Path
) -> None:
    path = directory / "csi.sock"
    create(path)
    before = os.lstat(path)

    with pytest.raises(EndpointError, match="the path exists and is not a socket"):
        make().listen(path, None)

    after = os.lstat(path)
    assert (after.st_ino, after.st_mode, after.st_size) == (
        before.st_ino,
        before.st_mode,
        before.st_size,
    )
    assert [item.name for item in directory.iterdir()] == ["csi.sock"]


def test_error_names_the_unusable_directory(directory: Path) -> None:
    (directory / "file").touch()
    for path, reason in {
        "no/s": f"cannot find the directory '{directory}/no'; create it first",
        "file/s": f"'{directory}/file' is not a directory",
        "file/inner/s": "cannot be used: Not a directory",
    }.items():
        with pytest.raises(EndpointError, match=reason):
            prepare_socket_path(directory / path)
    directory.chmod(0o555)

    with (
        as_nobody(),
        pytest.raises(
            EndpointError, match=f"this user cannot write to the directory '{directory}'"
        ),
    ):
        prepare_socket_path(directory / "csi.sock")


def test_shutdown_keeps_a_socket_that_another_process_replaced(serve: Serve) -> None:
    server = serve()
    server.path.unlink()
    with another_listener(server.path):
        other_inode = os.lstat(server.path).st_ino

        assert server.stop() == 0

        assert os.lstat(server.path).st_ino == other_inode


def test_new_server_can_take_the_path_of_a_draining_server(serve: Serve, directory: Path) -> None:
    path = directory / "csi.sock"
    scenario = """
        scenario: held
        cloud: {instances: [{id: i-1}], disks: [{id: vol-1}], transitions: {attach: held}}
    """
    draining = serve("--grace-seconds", "3600", scenario=scenario, endpoint=path)
    with draining.connect() as client:
        held = begin_publish(client, "vol-1", "i-1")
        wait_until(lambda: published_ids(client, "i-1"), "the publish to start")
        draining.send(signal.SIGTERM)
        wait_until(lambda: not path.exists(), "the socket to be removed")

        second = serve(endpoint=path)

        assert draining.signal_until_exit(signal.SIGTERM) == 128 + signal.SIGTERM
        assert held.code() is grpc.StatusCode.UNAVAILABLE
        assert responds(path)
        assert second.stop() == 0
