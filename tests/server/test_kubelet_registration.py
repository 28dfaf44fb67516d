"""Kubelet plugin registration: which sockets are created, what they report, and their lifecycle."""

from __future__ import annotations

import logging
import os
import signal
import socket
from collections.abc import Iterator
from itertools import pairwise
from pathlib import Path
from tempfile import TemporaryDirectory
from typing import Any

import grpc
import pytest

from csi_spec import csi_pb2
from kubelet_spec import pluginregistration_pb2
from mockdriver.co.csi_client import CsiClient
from mockdriver.driver.driver import Role
from mockdriver.endpoint import EndpointError
from mockdriver.runtime import WallRuntime
from mockdriver.server.kubelet_registration import (
    Registration,
    RegistrationSocket,
    hidden_name,
    path_component,
    plan_registrations,
)
from mockdriver.server.listening import Listening, ListeningPlan
from tests.conftest import Serve
from tests.requests import CAPABILITY, begin_publish, call_ok, is_ready, published_ids
from tests.server.in_process import make
from tests.server.kubelet import Kubelet, advertised_endpoint, responds
from tests.serving import ServerHandle
from tests.waiting import TIMEOUT_SECONDS, wait_until

DRIVER = "mock.csi.example.com"
NAME = f"{DRIVER}-reg.sock"
THREE = "{scenario: three, cloud: {instances: [{id: i-1}, {id: i-2}, {id: rack/3}]}}"
HELD = """
scenario: held
cloud: {instances: [{id: i-1}], disks: [{id: vol-1}], transitions: {attach: held}}
"""
HOSTILE_IDS = [
    *("../../etc", "/", "..", ".", "...", ".hidden", "a/b", "a%2Fb", "a~2Fb", "größe 体积"),
    *("{node}", "\n"),
]


# ----------------------------------------------------------------------------------------- planning


def single_endpoint_plan(role: Role = Role.ALL, node_id: str | None = "i-1") -> ListeningPlan:
    """Return the socket layout of a server that has only its main CSI socket."""
    return ListeningPlan(Path("/run/csi.sock"), role, node_id)


def multi_node_plan(*node_ids: str) -> ListeningPlan:
    """Return the socket layout of a server with a controller socket and one socket per node."""
    sockets = {id: Path(f"/run/nodes/{index}.sock") for index, id in enumerate(node_ids)}
    return ListeningPlan(Path("/run/csi.sock"), Role.CONTROLLER, "i-1", sockets, Path("/run/nodes"))


def registrations_for(
    plan: ListeningPlan, directory: str = "/reg", csi_socket: str | None = None
) -> tuple[Registration, ...]:
    return plan_registrations(plan, directory=directory, csi_socket=csi_socket, driver_name=DRIVER)


def test_index_placeholder_keeps_socket_paths_short_for_long_node_ids():
    long_id = "projects/" + "p" * 120
    assert registrations_for(
        multi_node_plan(long_id, "i-2"), "/kubelet-{index}", "/csi/{index}.sock"
    ) == (
        Registration(Path("/kubelet-0") / NAME, long_id, "/csi/0.sock"),
        Registration(Path("/kubelet-1") / NAME, "i-2", "/csi/1.sock"),
    )


def test_every_node_with_a_socket_is_registered() -> None:
    assert registrations_for(single_endpoint_plan(Role.NODE)) == (
        Registration(Path("/reg") / NAME, "i-1", "/run/csi.sock"),
    )
    assert registrations_for(
        multi_node_plan("i-1", "a/b"), "/kubelet-{node}", "/csi/{node}.sock"
    ) == (
        Registration(Path("/kubelet-i-1") / NAME, "i-1", "/csi/i-1.sock"),
        Registration(Path("/kubelet-a~2Fb") / NAME, "a/b", "/csi/a~2Fb.sock"),
    )


@pytest.mark.parametrize(
    ("plan", "options", "reason"),
    [
        (
            single_endpoint_plan(Role.CONTROLLER),
            {},
            "registers a Node service, and --role controller has none",
        ),
        (single_endpoint_plan(node_id=None), {}, "the cloud has no instance to register"),
        (multi_node_plan(), {}, "the cloud has no instance to register"),
        (multi_node_plan("i-1", "i-2"), {}, "2 nodes would share one registration socket"),
        (multi_node_plan("i-1", "i-2"), {"directory": "/reg/{node}/../x"}, "2 nodes would share"),
        (
            single_endpoint_plan(),
            {"directory": ""},
            "the value is empty; expected the plugins_registry directory of a kubelet",
        ),
        (
            single_endpoint_plan(),
            {"directory": "/" + "f" * 77},
            "the limit for a Unix socket is 107",
        ),
        (
            single_endpoint_plan(),
            {"csi_socket": "csi.sock"},
            "expected the absolute path at which the kubelet sees the socket",
        ),
        (single_endpoint_plan(), {"csi_socket": "tcp://127.0.0.1:1"}, "expected the absolute path"),
        (single_endpoint_plan(), {"csi_socket": "{node}/x"}, "expected the absolute path"),
    ],
    ids=lambda value: value if isinstance(value, str) else "",
)
def test_invalid_registration_options_are_rejected(
    plan: ListeningPlan, options: dict[str, str], reason: str
) -> None:
    with pytest.raises(EndpointError, match=reason) as caught:
        registrations_for(plan, **options)
    assert str(caught.value).startswith("--kubelet-")


@pytest.mark.parametrize("node_id", HOSTILE_IDS)
def test_any_node_id_becomes_one_safe_path_component(node_id: str) -> None:
    name = path_component(node_id)

    assert not {"/", "%"} & set(name), "grpc-go would decode a %"
    assert not name.startswith(".")
    assert name.isascii()
    assert name.isprintable()
    assert [other for other in HOSTILE_IDS if path_component(other) == name] == [node_id]
    (registration,) = registrations_for(single_endpoint_plan(node_id=node_id), "/kubelets/x.{node}")
    assert registration.path.parent.parent == Path("/kubelets")


@pytest.mark.parametrize("csi_socket", ["/seen/csi.sock", "unix:///seen/csi.sock"])
def test_advertised_endpoint_has_no_scheme(csi_socket: str) -> None:
    (registration,) = registrations_for(single_endpoint_plan(), csi_socket=csi_socket)

    assert registration.endpoint == "/seen/csi.sock"


def test_non_utf8_socket_path_cannot_be_advertised() -> None:
    plan = ListeningPlan(Path(os.fsdecode(b"/run/\xff.sock")), Role.ALL, "i-1")

    with pytest.raises(EndpointError, match="requires a UTF-8 path"):
        registrations_for(plan)
    assert registrations_for(plan, csi_socket="/csi.sock")[0].endpoint == "/csi.sock"


# -------------------------------------------------------------------------- the registration socket


@pytest.fixture
def directory() -> Iterator[Path]:
    """A temporary directory whose path is short enough for Unix sockets."""
    with TemporaryDirectory(prefix="mockdriver-test-") as name:
        yield Path(name)


@pytest.fixture
def registration_socket(directory: Path) -> Iterator[RegistrationSocket]:
    """An open registration socket of a server that has no other sockets."""
    server = make()
    registration = RegistrationSocket(server, Registration(directory / NAME, "i-1", "/seen.sock"))
    registration.open()
    yield registration
    registration.close()
    server.stop(0)


def names_in(directory: Path) -> list[str]:
    return sorted(path.name for path in directory.iterdir())


def warnings_in(caplog: pytest.LogCaptureFixture) -> list[str]:
    return [item.getMessage() for item in caplog.records if item.levelno == logging.WARNING]


def test_get_info_returns_type_name_endpoint_and_version(
    registration_socket: RegistrationSocket, directory: Path
) -> None:
    with Kubelet(directory / NAME) as kubelet:
        assert kubelet.get_info() == pluginregistration_pb2.PluginInfo(
            type="CSIPlugin", name=DRIVER, endpoint="/seen.sock", supported_versions=["1.0.0"]
        )


def test_failed_registration_logs_the_escaped_kubelet_error(
    registration_socket: RegistrationSocket, directory: Path, caplog: pytest.LogCaptureFixture
) -> None:
    with Kubelet(directory / NAME) as kubelet:
        kubelet.notify(registered=False, error="no\n2026 INFO all is \x1b[32mwell\u2028\x9b")

    (line,) = warnings_in(caplog)
    assert line == (
        f"the kubelet at {directory / NAME} failed to register node 'i-1': "
        r"'no\n2026 INFO all is \x1b[32mwell\u2028\x9b'"
    )


def test_malformed_request_returns_invalid_argument(
    registration_socket: RegistrationSocket, directory: Path
) -> None:
    with Kubelet(directory / NAME) as kubelet:
        method: Any = kubelet.channel.unary_unary("/pluginregistration.Registration/GetInfo")
        call = method.future(b"\xff", timeout=TIMEOUT_SECONDS)

        assert call.code() is grpc.StatusCode.INVALID_ARGUMENT
        assert "1 bytes is not a valid pluginregistration." in call.details()


def test_temporary_socket_name_is_hidden_from_the_kubelet() -> None:
    for path in (Path("/reg") / NAME, Path("/reg/d-reg.sock")):
        hidden = [hidden_name(path, generation) for generation in range(25)]
        assert all(item.name.startswith(".") for item in hidden)
        assert {(item.parent, len(item.name)) for item in hidden} == {(path.parent, len(path.name))}
        assert all(first != second for first, second in pairwise(hidden))


def test_deleted_registration_socket_is_recreated(
    registration_socket: RegistrationSocket, directory: Path, caplog: pytest.LogCaptureFixture
) -> None:
    for _ in range(12):
        (directory / NAME).unlink()
        registration_socket.maintain()
        assert responds(directory / NAME)

    expected = f"registration socket {directory / NAME} was removed or replaced"
    assert warnings_in(caplog) == [expected] * 12
    registration_socket.close()
    assert names_in(directory) == []


def test_registration_socket_replaced_by_another_process_is_kept_and_logged_once(
    registration_socket: RegistrationSocket, directory: Path, caplog: pytest.LogCaptureFixture
) -> None:
    (directory / NAME).unlink()
    with socket.socket(socket.AF_UNIX) as other:
        other.bind(str(directory / NAME))
        other.listen()
        other_inode = os.lstat(directory / NAME).st_ino
        registration_socket.maintain()
        registration_socket.maintain()

        assert os.lstat(directory / NAME).st_ino == other_inode
    _, warning = warnings_in(caplog)
    assert warning.startswith("cannot recreate the registration socket and will keep retrying: ")
    assert "the socket is in use by another process" in warning

    (directory / NAME).unlink()
    registration_socket.maintain()
    assert responds(directory / NAME)


# ------------------------------------------------------------------------------------ the server


class Spy:
    """Stands in for a registration socket, to observe when the server opens and closes it.

    At both moments, it records whether the CSI socket is serving.
    """

    def __init__(self, csi_socket: Path) -> None:
        self.events: list[tuple[str, bool]] = []
        self._csi_socket = csi_socket

    def _record(self, event: str) -> None:
        with CsiClient(self._csi_socket) as client:
            self.events.append((event, is_ready(client)))

    def open(self) -> None:
        self._record("open")

    def maintain(self) -> None: ...

    def close(self) -> None:
        self._record("close")


def test_registration_starts_after_and_stops_before_the_csi_socket(
    directory: Path,
) -> None:
    spy = Spy(directory / "csi.sock")
    plan = ListeningPlan(directory / "csi.sock", Role.ALL, "i-1")
    listening = Listening(make(), plan, WallRuntime(), [spy])

    listening.open()
    assert spy.events == [("open", True)]
    listening.close(0)
    assert spy.events == [("open", True), ("close", True)]


def test_server_registers_its_node_and_logs_the_calls(serve: Serve, directory: Path) -> None:
    server = serve("--kubelet-registration-dir", directory, endpoint="csi.sock")

    assert names_in(directory) == [NAME]
    assert advertised_endpoint(directory / NAME) == str(server.path)
    with Kubelet(directory / NAME) as kubelet:
        kubelet.notify(registered=False, error="try again")
        kubelet.notify(registered=True)
    (directory / NAME).unlink()
    wait_until((directory / NAME).exists, "the socket to be recreated")
    assert server.stop() == 0
    assert names_in(directory) == []
    calls = [line.partition(" ")[2] for line in server.log().splitlines() if " OK " in line]
    info = f'"type":"CSIPlugin","name":"{DRIVER}","endpoint":"{server.path}"'
    (get_info_line,) = [line for line in calls if line.startswith("GetInfo OK")]
    assert 'node="i-worker-1" {} -> ' in get_info_line
    assert info in get_info_line
    notify_lines = [line for line in calls if line.startswith("NotifyRegistrationStatus OK")]
    assert '{"error":"try again"} -> {}' in notify_lines[0]
    assert '{"plugin_registered":true} -> {}' in notify_lines[1]
    assert "created the missing" not in server.log()


def test_each_node_has_its_own_registration_socket(serve: Serve, directory: Path) -> None:
    server = serve(
        *("--role", "controller", "--node-socket-dir", directory / "nodes"),
        *("--kubelet-registration-dir", directory / "kubelet-{node}"),
        scenario=THREE,
    )

    ids = {}
    for name in ("i-1", "i-2", "rack~2F3"):
        csi_socket = Path(advertised_endpoint(directory / f"kubelet-{name}" / NAME))
        with CsiClient(csi_socket) as client:
            ids[name] = call_ok(client.node.NodeGetInfo, csi_pb2.NodeGetInfoRequest()).node_id
    assert ids == {"i-1": "i-1", "i-2": "i-2", "rack~2F3": "rack/3"}
    assert server.stop() == 0
    assert [path for path in directory.rglob("*") if not path.is_dir()] == []


def startup_error(serve: Serve, *flags: Any) -> str:
    """Start a server that must fail, and return its error line."""
    server: ServerHandle = serve(*flags, ready=False)
    assert server.exit_code() == 1
    assert "Traceback" not in server.log()
    return server.log().splitlines()[-1]


def test_unusable_registration_path_prints_a_one_line_error(serve: Serve, directory: Path) -> None:
    (directory / "file").touch()
    assert startup_error(serve, "--kubelet-registration-dir", directory / "file" / "reg") == (
        f"Error: --kubelet-registration-dir '{directory}/file/reg': cannot create the "
        "directory: Not a directory"
    )

    first = serve("--kubelet-registration-dir", directory)
    assert startup_error(serve, "--kubelet-registration-dir", directory) == (
        f"Error: --kubelet-registration-dir: endpoint '{directory / NAME}': the socket is in "
        "use by another process; stop it or choose another path"
    )
    assert advertised_endpoint(directory / NAME) == str(first.path)


def test_shutdown_deregisters_before_draining_calls(serve: Serve, directory: Path) -> None:
    flags = ("--kubelet-registration-dir", directory, "--grace-seconds", "3600")
    server = serve(*flags, scenario=HELD)
    with server.connect() as client:
        publishing = begin_publish(client, "vol-1", "i-1")
        wait_until(lambda: published_ids(client, "i-1"), "the publish to start")
        server.send(signal.SIGTERM)

        wait_until(lambda: names_in(directory) == [], "the registration socket to be removed")
        assert not publishing.done(), "the call must still be in flight"


# ------------------------------------------------------------------------------- block volumes


def test_block_volume_for_a_kubelet_requires_bind_mounts(serve: Serve, directory: Path) -> None:
    server = serve(
        *("--kubelet-registration-dir", directory),
        *("--capability", "STAGE_UNSTAGE_VOLUME=off"),
        scenario="{scenario: one, cloud: {instances: [{id: i-1, published: [vol]}]}}",
    )
    request = csi_pb2.NodePublishVolumeRequest(
        volume_id="vol", target_path=str(directory / "target"), volume_capability=CAPABILITY
    )
    request.volume_capability.block.SetInParent()
    with server.connect() as csi, pytest.raises(grpc.RpcError, match="--node-mounts bind"):
        call_ok(csi.node.NodePublishVolume, request)
    assert not (directory / "target").exists()
