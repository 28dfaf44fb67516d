"""Golden-file tests for the validation errors of the invalid scenarios in `broken/`.

Each invalid line is followed by its expected errors, as `#> COLUMN: MESSAGE` comments. To
regenerate them, run `python -m tests.scenario.test_broken_files` and review the diff.
"""

from __future__ import annotations

from collections.abc import Iterator
from pathlib import Path

import pytest

from tests.scenario.samples import errors_of

DIRECTORY = Path(__file__).parent / "broken"
MARK = "#> "


def annotated(text: str) -> Iterator[str]:
    """Yield each line of a file, followed by comments with its actual errors."""
    lines = [line for line in text.splitlines() if not line.lstrip().startswith(MARK)]
    errors_by_line: dict[int, list[str]] = {}
    for error in errors_of("\n".join(lines)):
        line, message = error.split(":", 1)
        errors_by_line.setdefault(int(line), []).append(message)
    for number, line in enumerate(lines, 1):
        yield line
        yield from (f"{MARK}{message}" for message in errors_by_line.get(number, ()))


@pytest.mark.parametrize("name", sorted(path.stem for path in DIRECTORY.iterdir()))
def test_each_error_is_reported_at_its_position(name: str) -> None:
    text = (DIRECTORY / f"{name}.yaml").read_text(encoding="utf-8")

    assert list(annotated(text)) == text.splitlines()


@pytest.mark.parametrize(
    ("text", "line"),
    [
        ("", "1:1: scenario: this key is required"),
        ("- a\n", "1:1: file: a list is not allowed; expected a mapping"),
        ("1.5", "1:1: file: 1.5 is not allowed; expected a mapping"),
        ("scenario: x\ncloud: {instances: {count: 3, id: i}}\n", "2:9: cloud.instances: "),
        (
            "scenario: x\ncloud: {instance_types: [a], instances: [{type: a}]}\n",
            "2:9: cloud.instance_types: a list is not allowed; expected a mapping",
        ),
        (
            "scenario: x\ncloud: {instances: [{id: [5]}]}\nstory: [{register: {node: '5'}}]\n",
            "2:22: cloud.instances[0].id: a list is not allowed; ",
        ),
    ],
)
def test_one_invalid_value_causes_no_cascading_errors(text: str, line: str) -> None:
    (found,) = errors_of(text)
    assert found.startswith(line)


def test_validation_stops_after_100_errors() -> None:
    lines = errors_of("scenario: x\nstory: [" + "5," * 5000 + "]\n")
    assert len(lines) == 101
    assert lines[-1] == " too many errors; validation stopped"


def test_each_of_100_typos_gets_a_suggestion() -> None:
    keys = ",".join(f"atach{n}: {{}}" for n in range(100))
    lines = errors_of(f"scenario: x\ncloud: {{api: {{{keys}}}}}\n")
    assert sum('did you mean "attach"?' in line for line in lines) == 100


if __name__ == "__main__":
    for path in DIRECTORY.iterdir():
        updated = "\n".join(annotated(path.read_text(encoding="utf-8")))
        path.write_text(f"{updated}\n", encoding="utf-8")
