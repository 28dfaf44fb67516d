"""Registration with kubelets: what is planned, what a kubelet finds, and when it is there."""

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
from tests.server.kubelet import Kubelet, answers, endpoint_told_at
from tests.serving import Serving
from tests.waiting import TIMEOUT_SECONDS, wait_until

DRIVER = "mock.csi.example.com"
NAME = f"{DRIVER}-reg.sock"
THREE = "{scenario: three, cloud: {instances: [{id: i-1}, {id: i-2}, {id: rack/3}]}}"
HELD = """
scenario: held
cloud: {instances: [{id: i-1}], disks: [{id: vol-1}], transitions: {attach: held}}
"""
HOSTILE = [
    *("../../etc", "/", "..", ".", "...", ".hidden", "a/b", "a%2Fb", "a~2Fb", "größe 体积"),
    *("{node}", "\n"),
]


# ------------------------------------------------------------------------------- what is planned


def one(role: Role = Role.ALL, node_id: str | None = "i-1") -> ListeningPlan:
    """Return the plan of one endpoint."""
    return ListeningPlan(Path("/run/csi.sock"), role, node_id)


def many(*node_ids: str) -> ListeningPlan:
    """Return the plan of an endpoint and nodes in a folder."""
    sockets = {id: Path(f"/run/nodes/{place}.sock") for place, id in enumerate(node_ids)}
    return ListeningPlan(Path("/run/csi.sock"), Role.CONTROLLER, "i-1", sockets, Path("/run/nodes"))


def planned(
    plan: ListeningPlan, folder: str = "/reg", csi_socket: str | None = None
) -> tuple[Registration, ...]:
    """Return what would be registered."""
    return plan_registrations(plan, folder=folder, csi_socket=csi_socket, driver_name=DRIVER)


def test_index_placeholder_supports_ids_that_exceed_the_socket_path_limit():
    long_id = "projects/" + "p" * 120
    assert planned(many(long_id, "i-2"), "/kubelet-{index}", "/csi/{index}.sock") == (
        Registration(Path("/kubelet-0") / NAME, long_id, "/csi/0.sock"),
        Registration(Path("/kubelet-1") / NAME, "i-2", "/csi/1.sock"),
    )


def test_the_nodes_that_have_sockets_are_registered() -> None:
    assert planned(one(Role.NODE)) == (Registration(Path("/reg") / NAME, "i-1", "/run/csi.sock"),)
    assert planned(many("i-1", "a/b"), "/kubelet-{node}", "/csi/{node}.sock") == (
        Registration(Path("/kubelet-i-1") / NAME, "i-1", "/csi/i-1.sock"),
        Registration(Path("/kubelet-a~2Fb") / NAME, "a/b", "/csi/a~2Fb.sock"),
    )


@pytest.mark.parametrize(
    ("plan", "options", "reason"),
    [
        (one(Role.CONTROLLER), {}, "registers a Node service, and --role controller has none"),
        (one(node_id=None), {}, "the cloud has no instance to register"),
        (many(), {}, "the cloud has no instance to register"),
        (many("i-1", "i-2"), {}, "2 nodes would share one registration socket"),
        (many("i-1", "i-2"), {"folder": "/reg/{node}/../x"}, "2 nodes would share"),
        (
            one(),
            {"folder": ""},
            "the value is empty; expected the plugins_registry directory of a kubelet",
        ),
        (one(), {"folder": "/" + "f" * 77}, "the limit for a Unix socket is 107"),
        (
            one(),
            {"csi_socket": "csi.sock"},
            "expected the absolute path at which the kubelet sees the socket",
        ),
        (one(), {"csi_socket": "tcp://127.0.0.1:1"}, "expected the absolute path"),
        (one(), {"csi_socket": "{node}/x"}, "expected the absolute path"),
    ],
    ids=lambda value: value if isinstance(value, str) else "",
)
def test_what_cannot_be_registered_is_refused(
    plan: ListeningPlan, options: dict[str, str], reason: str
) -> None:
    with pytest.raises(EndpointError, match=reason) as refused:
        planned(plan, **options)
    assert str(refused.value).startswith("--kubelet-")


@pytest.mark.parametrize("node_id", HOSTILE)
def test_any_id_is_one_harmless_name_in_a_path(node_id: str) -> None:
    name = path_component(node_id)

    assert not {"/", "%"} & set(name), "gRPC in Go decodes what has a %"
    assert not name.startswith(".")
    assert name.isascii()
    assert name.isprintable()
    assert [other for other in HOSTILE if path_component(other) == name] == [node_id]
    (registration,) = planned(one(node_id=node_id), "/kubelets/x.{node}")
    assert registration.path.parent.parent == Path("/kubelets")


@pytest.mark.parametrize("written", ["/seen/csi.sock", "unix:///seen/csi.sock"])
def test_a_kubelet_is_told_the_plain_path_that_it_sees(written: str) -> None:
    (registration,) = planned(one(), csi_socket=written)

    assert registration.endpoint == "/seen/csi.sock"


def test_a_path_that_is_no_text_cannot_be_told_to_a_kubelet() -> None:
    plan = ListeningPlan(Path(os.fsdecode(b"/run/\xff.sock")), Role.ALL, "i-1")

    with pytest.raises(EndpointError, match="requires a UTF-8 path"):
        planned(plan)
    assert planned(plan, csi_socket="/csi.sock")[0].endpoint == "/csi.sock"


# ------------------------------------------------------------------------------ the sockets alone


@pytest.fixture
def folder() -> Iterator[Path]:
    """A folder whose name leaves room for a socket's."""
    with TemporaryDirectory(prefix="mockdriver-test-") as name:
        yield Path(name)


@pytest.fixture
def registered(folder: Path) -> Iterator[RegistrationSocket]:
    """A registration socket in the folder, of a server that has no other."""
    server = make()
    registration = RegistrationSocket(server, Registration(folder / NAME, "i-1", "/seen.sock"))
    registration.open()
    yield registration
    registration.close()
    server.stop(0)


def names_in(folder: Path) -> list[str]:
    return sorted(path.name for path in folder.iterdir())


def warnings_in(caplog: pytest.LogCaptureFixture) -> list[str]:
    return [item.getMessage() for item in caplog.records if item.levelno == logging.WARNING]


def test_a_kubelet_is_told_type_name_endpoint_and_version(
    registered: RegistrationSocket, folder: Path
) -> None:
    with Kubelet(folder / NAME) as kubelet:
        assert kubelet.get_info() == pluginregistration_pb2.PluginInfo(
            type="CSIPlugin", name=DRIVER, endpoint="/seen.sock", supported_versions=["1.0.0"]
        )


def test_a_refusal_is_a_warning_with_the_kubelets_text(
    registered: RegistrationSocket, folder: Path, caplog: pytest.LogCaptureFixture
) -> None:
    with Kubelet(folder / NAME) as kubelet:
        kubelet.notify(registered=False, error="no\n2026 INFO all is \x1b[32mwell\u2028\x9b")

    (line,) = warnings_in(caplog)
    assert line == (
        f"the kubelet at {folder / NAME} failed to register node 'i-1': "
        r"'no\n2026 INFO all is \x1b[32mwell\u2028\x9b'"
    )


def test_bytes_that_are_no_message_are_an_invalid_argument(
    registered: RegistrationSocket, folder: Path
) -> None:
    with Kubelet(folder / NAME) as kubelet:
        method: Any = kubelet.channel.unary_unary("/pluginregistration.Registration/GetInfo")
        call = method.future(b"\xff", timeout=TIMEOUT_SECONDS)

        assert call.code() is grpc.StatusCode.INVALID_ARGUMENT
        assert "1 bytes is not a valid pluginregistration." in call.details()


def test_a_socket_is_bound_under_a_name_that_kubelets_ignore() -> None:
    for path in (Path("/reg") / NAME, Path("/reg/d-reg.sock")):
        hidden = [hidden_name(path, made) for made in range(25)]
        assert all(item.name.startswith(".") for item in hidden)
        assert {(item.parent, len(item.name)) for item in hidden} == {(path.parent, len(path.name))}
        assert all(one != other for one, other in pairwise(hidden))


def test_a_socket_that_was_deleted_is_made_again(
    registered: RegistrationSocket, folder: Path, caplog: pytest.LogCaptureFixture
) -> None:
    for _ in range(12):
        (folder / NAME).unlink()
        registered.look()
        assert answers(folder / NAME)

    told = f"registration socket {folder / NAME} was removed or replaced"
    assert warnings_in(caplog) == [told] * 12
    registered.close()
    assert names_in(folder) == []


def test_what_somebody_has_put_in_the_place_stays_and_is_told_once(
    registered: RegistrationSocket, folder: Path, caplog: pytest.LogCaptureFixture
) -> None:
    (folder / NAME).unlink()
    with socket.socket(socket.AF_UNIX) as other:
        other.bind(str(folder / NAME))
        other.listen()
        theirs = os.lstat(folder / NAME).st_ino
        registered.look()
        registered.look()

        assert os.lstat(folder / NAME).st_ino == theirs
    _, why = warnings_in(caplog)
    assert why.startswith("cannot recreate the registration socket and will keep retrying: ")
    assert "the socket is in use by another process" in why

    (folder / NAME).unlink()
    registered.look()
    assert answers(folder / NAME)


# ------------------------------------------------------------------------------------ the server


class Spy:
    """An announcement that asks, whenever it is called, whether the CSI socket answers."""

    def __init__(self, csi_socket: Path) -> None:
        self.seen: list[tuple[str, bool]] = []
        self._csi_socket = csi_socket

    def _note(self, what: str) -> None:
        with CsiClient(self._csi_socket) as client:
            self.seen.append((what, is_ready(client)))

    def open(self) -> None:
        self._note("open")

    def look(self) -> None: ...

    def close(self) -> None:
        self._note("close")


def test_kubelets_are_told_once_the_csi_socket_answers_and_untold_while_it_still_does(
    folder: Path,
) -> None:
    spy = Spy(folder / "csi.sock")
    plan = ListeningPlan(folder / "csi.sock", Role.ALL, "i-1")
    listening = Listening(make(), plan, WallRuntime(), [spy])

    listening.open()
    assert spy.seen == [("open", True)]
    listening.close(0)
    assert spy.seen == [("open", True), ("close", True)]


def test_a_server_registers_its_node_and_says_so(serve: Serve, folder: Path) -> None:
    server = serve("--kubelet-registration-dir", folder, endpoint="csi.sock")

    assert names_in(folder) == [NAME]
    assert endpoint_told_at(folder / NAME) == str(server.path)
    with Kubelet(folder / NAME) as kubelet:
        kubelet.notify(registered=False, error="try again")
        kubelet.notify(registered=True)
    (folder / NAME).unlink()
    wait_until((folder / NAME).exists, "the socket is made again")
    assert server.stop() == 0
    assert names_in(folder) == []
    calls = [line.partition(" ")[2] for line in server.log().splitlines() if " OK " in line]
    info = f'"type":"CSIPlugin","name":"{DRIVER}","endpoint":"{server.path}"'
    (asked,) = [line for line in calls if line.startswith("GetInfo OK")]
    assert 'node="i-worker-1" {} -> ' in asked
    assert info in asked
    told = [line for line in calls if line.startswith("NotifyRegistrationStatus OK")]
    assert '{"error":"try again"} -> {}' in told[0]
    assert '{"plugin_registered":true} -> {}' in told[1]
    assert "created the missing" not in server.log()


def test_each_of_many_nodes_has_its_own_registration(serve: Serve, folder: Path) -> None:
    server = serve(
        *("--role", "controller", "--node-socket-dir", folder / "nodes"),
        *("--kubelet-registration-dir", folder / "kubelet-{node}"),
        scenario=THREE,
    )

    ids = {}
    for name in ("i-1", "i-2", "rack~2F3"):
        csi_socket = Path(endpoint_told_at(folder / f"kubelet-{name}" / NAME))
        with CsiClient(csi_socket) as client:
            ids[name] = call_ok(client.node.NodeGetInfo, csi_pb2.NodeGetInfoRequest()).node_id
    assert ids == {"i-1": "i-1", "i-2": "i-2", "rack~2F3": "rack/3"}
    assert server.stop() == 0
    assert [path for path in folder.rglob("*") if not path.is_dir()] == []


def refused(serve: Serve, *flags: Any) -> str:
    """Start a server that must not start; return the line that tells why."""
    server: Serving = serve(*flags, ready=False)
    assert server.exit_code() == 1
    assert "Traceback" not in server.log()
    return server.log().splitlines()[-1]


def test_what_is_in_the_way_is_told_in_one_line(serve: Serve, folder: Path) -> None:
    (folder / "file").touch()
    assert refused(serve, "--kubelet-registration-dir", folder / "file" / "reg") == (
        f"Error: --kubelet-registration-dir '{folder}/file/reg': cannot create the "
        "directory: Not a directory"
    )

    first = serve("--kubelet-registration-dir", folder)
    assert refused(serve, "--kubelet-registration-dir", folder) == (
        f"Error: --kubelet-registration-dir: endpoint '{folder / NAME}': the socket is in "
        "use by another process; stop it or choose another path"
    )
    assert endpoint_told_at(folder / NAME) == str(first.path)


def test_a_kubelet_is_untold_at_once_while_calls_in_flight_go_on(
    serve: Serve, folder: Path
) -> None:
    flags = ("--kubelet-registration-dir", folder, "--grace-seconds", "3600")
    server = serve(*flags, scenario=HELD)
    with server.connect() as client:
        publishing = begin_publish(client, "vol-1", "i-1")
        wait_until(lambda: published_ids(client, "i-1"), "the publish has begun")
        server.send(signal.SIGTERM)

        wait_until(lambda: names_in(folder) == [], "the registration socket is gone")
        assert not publishing.done(), "the call in flight goes on"


# ------------------------------------------------------------------------------- block volumes


def test_a_kubelet_is_refused_a_block_volume_that_would_be_a_file(
    serve: Serve, folder: Path
) -> None:
    server = serve(
        *("--kubelet-registration-dir", folder),
        *("--capability", "STAGE_UNSTAGE_VOLUME=off"),
        scenario="{scenario: one, cloud: {instances: [{id: i-1, published: [vol]}]}}",
    )
    request = csi_pb2.NodePublishVolumeRequest(
        volume_id="vol", target_path=str(folder / "target"), volume_capability=CAPABILITY
    )
    request.volume_capability.block.SetInParent()
    with server.connect() as csi, pytest.raises(grpc.RpcError, match="--node-mounts bind"):
        call_ok(csi.node.NodePublishVolume, request)
    assert not (folder / "target").exists()
