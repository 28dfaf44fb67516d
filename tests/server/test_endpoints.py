"""Parsing endpoints, and listening on sockets with unusual names."""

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

UNUSUAL_NAMES = (
    "a b.sock",
    "100%.sock",
    "%41.sock",
    "größe-体积.sock",
    "a#b.sock",
    "a?b=c.sock",
    "~",
)


@pytest.fixture
def directory() -> Iterator[Path]:
    """A temporary directory whose path is short enough for Unix sockets."""
    with TemporaryDirectory(prefix="mockdriver-test-") as name:
        yield Path(name)


@pytest.mark.parametrize("endpoint", ["csi.sock", "./csi.sock", "x/../csi.sock"])
def test_relative_path_resolves_against_the_working_directory(
    endpoint: str, directory: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.chdir(directory)

    assert parse_endpoint(endpoint) == directory / "csi.sock"


@pytest.mark.parametrize("scheme", ["", "unix:", "unix://"])
@pytest.mark.parametrize("name", UNUSUAL_NAMES)
def test_special_characters_in_a_path_are_not_decoded(scheme: str, name: str) -> None:
    assert parse_endpoint(f"{scheme}/run/{name}") == Path("/run") / name


@pytest.mark.parametrize(
    ("endpoint", "reason"),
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
def test_invalid_endpoint_is_rejected_with_a_reason(endpoint: str, reason: str) -> None:
    with pytest.raises(EndpointError, match=reason) as caught:
        parse_endpoint(endpoint)
    assert not endpoint or repr(endpoint) in str(caught.value)


@pytest.mark.parametrize("name", [*UNUSUAL_NAMES, "s", "~s", "_", None])
def test_socket_with_an_unusual_name_is_served_and_removed(
    name: str | None, directory: Path
) -> None:
    name = name or "s" * (MAX_PATH_BYTES - len(os.fsencode(directory)) - 1)  # the maximum length
    with listening(directory / name) as client:
        assert is_ready(client)
        assert [path.name for path in directory.iterdir()] == [name]

    assert list(directory.iterdir()) == []


def test_non_utf8_path_is_served_and_printed(serve: Serve) -> None:
    name = b"\xff \xc3\xbc.sock"
    server = serve(endpoint=os.fsdecode(name), variables={"PYTHONIOENCODING": "utf-8:strict"})

    with server.connect() as client:
        assert is_ready(client)
    assert name in os.fsencode(server.stdout().splitlines()[0])
    assert server.stop() == 0


def test_csi_endpoint_variable_sets_the_endpoint(directory: Path) -> None:
    path = directory / "a b%41ü#c?d.sock"

    with serving(variables={"CSI_ENDPOINT": f"unix://{path}"}) as server:
        assert server.stdout().splitlines()[0].endswith(f"listening on unix://{path}")
        assert path.is_socket()
        assert server.stop() == 0
    assert not path.exists()


@pytest.mark.parametrize("endpoint", ["tcp://127.0.0.1", "unix://relative", "/" + "s" * 107])
def test_invalid_endpoint_prints_a_one_line_error(endpoint: str) -> None:
    result = CliRunner().invoke(main, ["serve"], env={"CSI_ENDPOINT": endpoint})

    assert result.exit_code == 1
    assert result.stderr.startswith(f"Error: endpoint {endpoint!r}: ")
    assert result.stderr.count("\n") == 1
