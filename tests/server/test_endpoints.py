"""Which endpoints are understood, and that sockets with odd names can be listened on."""

from __future__ import annotations

import os
from collections.abc import Iterator
from pathlib import Path
from tempfile import TemporaryDirectory

import pytest
from click.testing import CliRunner

from mockdriver.cli import main
from mockdriver.endpoint import MAX_PATH_BYTES, EndpointError, parse_endpoint
from tests.conftest import Serve
from tests.requests import is_ready
from tests.server.in_process import listening
from tests.serving import serving

ODD_NAMES = ("a b.sock", "100%.sock", "%41.sock", "größe-体积.sock", "a#b.sock", "a?b=c.sock", "~")


@pytest.fixture
def folder() -> Iterator[Path]:
    """A folder whose name leaves room for a socket's."""
    with TemporaryDirectory(prefix="mockdriver-test-") as name:
        yield Path(name)


@pytest.mark.parametrize("written", ["csi.sock", "./csi.sock", "x/../csi.sock"])
def test_a_plain_relative_path_is_relative_to_the_working_folder(
    written: str, folder: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.chdir(folder)

    assert parse_endpoint(written) == folder / "csi.sock"


@pytest.mark.parametrize("scheme", ["", "unix:", "unix://"])
@pytest.mark.parametrize("name", ODD_NAMES)
def test_a_path_is_taken_as_it_is_written(scheme: str, name: str) -> None:
    assert parse_endpoint(f"{scheme}/run/{name}") == Path("/run") / name


@pytest.mark.parametrize(
    ("written", "reason"),
    [
        ("tcp://127.0.0.1:10000", "expected a Unix socket"),
        ("tcp:/run/csi.sock", "expected a Unix socket"),
        ("unix-abstract:csi", "expected a Unix socket"),
        ("unix://relative.sock", "must be absolute"),
        ("unix:relative.sock", "must be absolute"),
        ("unix://", "must be absolute"),
        ("unix:", "must be absolute"),
        ("", "is empty"),
        ("/run/a\0b.sock", "null byte"),
        ("/run/" + "ü" * 52, "has 109 bytes"),
    ],
)
def test_what_is_no_endpoint_is_refused_with_the_reason(written: str, reason: str) -> None:
    with pytest.raises(EndpointError, match=reason) as refused:
        parse_endpoint(written)
    assert not written or repr(written) in str(refused.value)


@pytest.mark.parametrize("name", [*ODD_NAMES, "s", "~s", "_", None])
def test_a_socket_with_an_odd_name_is_answered_on_and_removed(
    name: str | None, folder: Path
) -> None:
    name = name or "s" * (MAX_PATH_BYTES - len(os.fsencode(folder)) - 1)  # the longest
    with listening(folder / name) as client:
        assert is_ready(client)
        assert [path.name for path in folder.iterdir()] == [name]

    assert list(folder.iterdir()) == []


def test_a_path_that_is_no_text_is_listened_on_and_printed(serve: Serve) -> None:
    name = b"\xff \xc3\xbc.sock"
    server = serve(endpoint=os.fsdecode(name), variables={"PYTHONIOENCODING": "utf-8:strict"})

    with server.connect() as client:
        assert is_ready(client)
    assert name in os.fsencode(server.stdout().splitlines()[0])
    assert server.stop() == 0


def test_the_endpoint_can_be_given_as_other_drivers_take_it(folder: Path) -> None:
    path = folder / "a b%41ü#c?d.sock"

    with serving(variables={"CSI_ENDPOINT": f"unix://{path}"}) as server:
        assert server.stdout().splitlines()[0].endswith(f"listening on unix://{path}")
        assert path.is_socket()
        assert server.stop() == 0
    assert not path.exists()


@pytest.mark.parametrize("endpoint", ["tcp://127.0.0.1", "unix://relative", "/" + "s" * 107])
def test_a_wrong_endpoint_is_told_in_one_line(endpoint: str) -> None:
    done = CliRunner().invoke(main, ["serve"], env={"CSI_ENDPOINT": endpoint})

    assert done.exit_code == 1
    assert done.stderr.startswith(f"Error: endpoint {endpoint!r}: ")
    assert done.stderr.count("\n") == 1
