from __future__ import annotations

import subprocess
import sys
from pathlib import Path

import pytest

from mockdriver.scenario.document.limits import MAX_BYTES
from mockdriver.scenario.loader import load
from mockdriver.validation.errors import ScenarioErrors

TOO_LARGE = "1:1: file: the document exceeds the limit of 32 MiB"


def error_of(path: Path | str) -> str:
    """Return the only error from loading a file, without the file name."""
    with pytest.raises(ScenarioErrors) as caught:
        load(str(path))
    (line,) = str(caught.value).splitlines()
    return line.removeprefix(f"{path}:")


def write_file(directory: Path, content: bytes) -> Path:
    path = directory / "a.yaml"
    path.write_bytes(content)
    return path


def test_a_file_is_read_as_utf_8_without_its_byte_order_mark(tmp_path: Path) -> None:
    assert load(str(write_file(tmp_path, b"\xef\xbb\xbfscenario: sm\xc3\xa5ll\n"))).name == "småll"


@pytest.mark.parametrize("encoding", ["utf-16-le", "utf-16-be", "utf-32-le", "utf-32-be"])
def test_a_byte_order_mark_selects_the_encoding(tmp_path, encoding):
    content = "\ufeffscenario: småll\r\n".encode(encoding)
    assert load(str(write_file(tmp_path, content))).name == "småll"


def test_scenario_file_size_limit_is_enforced_to_the_byte(tmp_path):
    content = b"scenario: x\n#".ljust(MAX_BYTES, b"-")
    assert load(str(write_file(tmp_path, content))).name == "x"
    assert error_of(write_file(tmp_path, content + b"-")) == TOO_LARGE


def test_endless_input_is_rejected():
    assert error_of("/dev/zero") == TOO_LARGE


@pytest.mark.slow
@pytest.mark.parametrize(("argument", "name"), [("-", "<stdin>"), ("/dev/stdin", "/dev/stdin")])
def test_scenario_can_be_read_from_a_pipe(argument, name):
    command = [sys.executable, "-m", "mockdriver", "check", argument]
    output = subprocess.check_output(command, input="scenario: x", text=True)
    assert output == f"{name}: ok, 0 steps\n"


def test_an_unreadable_path_is_an_error(tmp_path):
    loop = tmp_path / "loop.yaml"
    loop.symlink_to(loop)
    assert error_of(tmp_path) == "1:1: file: cannot read the file: Is a directory"
    assert (
        error_of(tmp_path / "a.yaml")
        == "1:1: file: cannot read the file: No such file or directory"
    )
    assert error_of(loop).startswith("1:1: file: cannot read the file: Too many levels")
    assert error_of("a" * 300 + ".yaml") == "1:1: file: cannot read the file: File name too long"


def test_file_name_with_nul_byte_gives_a_one_line_error() -> None:
    with pytest.raises(ScenarioErrors) as caught:
        load("a\0\n/b.yaml")
    assert (
        str(caught.value)
        == "a\\x00\\n/b.yaml:1:1: file: cannot read the file: its name contains a NUL byte"
    )


@pytest.mark.parametrize(
    ("content", "line"),
    [
        (b"\x89PNG\r\n\x1a\n", "1:1: file: byte 0x89 is not valid UTF-8"),
        (b"scenario: x\nabout: \xff\n", "2:8: file: byte 0xff is not valid UTF-8"),
        (
            b"scenario: x\nabout: a\x00b\n",
            "2:9: file: invalid YAML: the character U+0000 is not allowed",
        ),
    ],
    ids=["image", "byte", "control"],
)
def test_non_text_content_is_rejected_with_its_position(
    content: bytes, line: str, tmp_path: Path
) -> None:
    assert error_of(write_file(tmp_path, content)).startswith(line)
