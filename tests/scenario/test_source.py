from __future__ import annotations

import os
from pathlib import Path

import pytest

from mockdriver.scenario.composing import MAX_BYTES
from mockdriver.scenario.load import load
from mockdriver.validation.mistakes import ScenarioMistakes

TOO_LARGE = "1:1: file: has more than 1048576 bytes, which is all that is allowed"


def refusal_of(path: Path | str) -> str:
    """Return the one line that reading a file ends in, without the file's name."""
    with pytest.raises(ScenarioMistakes) as caught:
        load(str(path))
    (line,) = str(caught.value).splitlines()
    return line.removeprefix(f"{path}:")


def written(folder: Path, content: bytes) -> Path:
    path = folder / "a.yaml"
    path.write_bytes(content)
    return path


def test_a_file_is_read_as_utf_8_without_its_byte_order_mark(tmp_path: Path) -> None:
    assert load(str(written(tmp_path, b"\xef\xbb\xbfscenario: sm\xc3\xa5ll\n"))).name == "småll"


def test_a_file_of_exactly_one_mebibyte_is_read_and_a_larger_one_refused(tmp_path: Path) -> None:
    head = b"scenario: x\n#"
    assert load(str(written(tmp_path, head + b"-" * (MAX_BYTES - len(head))))).name == "x"
    with (tmp_path / "a.yaml").open("wb") as file:
        file.truncate(50 * MAX_BYTES)
    assert refusal_of(tmp_path / "a.yaml") == TOO_LARGE


def test_a_size_that_the_folder_does_not_tell_is_found_out_by_reading(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    # files in /proc, and files that grow meanwhile, hold more than their size says
    smaller = tmp_path / "b.yaml"
    smaller.touch()
    status = smaller.stat()
    path = written(tmp_path, b"#" * (MAX_BYTES + 1))
    monkeypatch.setattr(os, "fstat", lambda _: status)
    assert refusal_of(path) == TOO_LARGE


def test_what_is_no_file_is_refused_without_waiting(tmp_path: Path) -> None:
    pipe, loop = tmp_path / "pipe", tmp_path / "loop.yaml"
    os.mkfifo(pipe)
    loop.symlink_to(loop)
    irregular = "1:1: file: is not a regular file, a YAML file is needed"
    assert refusal_of(pipe) == refusal_of("/dev/zero") == irregular
    assert refusal_of(tmp_path) == "1:1: file: cannot be read: Is a directory"
    assert refusal_of(tmp_path / "a.yaml") == "1:1: file: there is no such file"
    assert refusal_of(loop).startswith("1:1: file: cannot be read: Too many levels")
    assert refusal_of("a" * 300 + ".yaml") == "1:1: file: cannot be read: File name too long"


def test_a_name_with_a_nul_byte_is_refused_on_one_line() -> None:
    with pytest.raises(ScenarioMistakes) as caught:
        load("a\0\n/b.yaml")
    assert (
        str(caught.value) == "a\\x00\\x0a/b.yaml:1:1: file: cannot be read: a NUL byte in its name"
    )


@pytest.mark.parametrize(
    ("content", "line"),
    [
        (b"\x89PNG\r\n\x1a\n", "1:1: file: is not UTF-8 text: byte 0x89"),
        (b"scenario: x\nabout: \xff\n", "2:8: file: is not UTF-8 text: byte 0xff"),
        (
            b"scenario: x\nabout: a\x00b\n",
            "1:1: file: not readable as YAML: control characters are",
        ),
        ("scenario: x".encode("utf-16"), "1:1: file: is not UTF-8 text: byte 0xff"),
    ],
    ids=["image", "byte", "control", "utf-16"],
)
def test_what_is_no_text_or_too_much_of_it_is_refused_with_its_position(
    content: bytes, line: str, tmp_path: Path
) -> None:
    assert refusal_of(written(tmp_path, content)).startswith(line)
