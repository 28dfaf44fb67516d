"""Files with mistakes, and the lines that tell of them: nothing is left out, nothing made up.

Below each wrong line of the files in `broken` stand the mistakes in it, each after `#>` with its
column. `python -m tests.scenario.test_broken_files` writes them anew, for whoever reads the change.
"""

from __future__ import annotations

from collections.abc import Iterator
from pathlib import Path

import pytest

from tests.scenario.samples import errors_of

FOLDER = Path(__file__).parent / "broken"
MARK = "#> "


def annotated(text: str) -> Iterator[str]:
    """Yield the lines of a file, each with the mistakes that are told of it below."""
    lines = [line for line in text.splitlines() if not line.lstrip().startswith(MARK)]
    found: dict[int, list[str]] = {}
    for mistake in errors_of("\n".join(lines)):
        line, told = mistake.split(":", 1)
        found.setdefault(int(line), []).append(told)
    for number, line in enumerate(lines, 1):
        yield line
        yield from (f"{MARK}{told}" for told in found.get(number, ()))


@pytest.mark.parametrize("name", sorted(path.stem for path in FOLDER.iterdir()))
def test_each_mistake_is_told_where_it_is(name: str) -> None:
    text = (FOLDER / f"{name}.yaml").read_text(encoding="utf-8")

    assert list(annotated(text)) == text.splitlines()


@pytest.mark.parametrize(
    ("text", "line"),
    [
        ("", "1:1: scenario: this key is required"),
        ("about: x\n", "1:1: scenario: this key is required"),
        ("scenario:\n", "1:1: scenario: this key is required"),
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
def test_a_mistake_makes_no_others(text: str, line: str) -> None:
    (found,) = errors_of(text)
    assert found.startswith(line)


def test_many_mistakes_are_given_up_at_a_hundred() -> None:
    lines = errors_of("scenario: x\nstory: [" + "5," * 5000 + "]\n")
    assert len(lines) == 101
    assert lines[-1] == " too many errors; validation stopped"


def test_a_hundred_slips_have_a_suggestion_each() -> None:
    keys = ",".join(f"atach{n}: {{}}" for n in range(100))
    lines = errors_of(f"scenario: x\ncloud: {{api: {{{keys}}}}}\n")
    assert sum('did you mean "attach"?' in line for line in lines) == 100


if __name__ == "__main__":
    for path in FOLDER.iterdir():
        written = "\n".join(annotated(path.read_text(encoding="utf-8")))
        path.write_text(f"{written}\n", encoding="utf-8")
