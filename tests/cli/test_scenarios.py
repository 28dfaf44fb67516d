"""`mockdriver check`, `mockdriver scenarios` and `mockdriver schema`."""

from __future__ import annotations

import json
import re
from pathlib import Path

import pytest
from click.testing import CliRunner

from mockdriver.cli import main
from mockdriver.story.schema import json_schema

SCENARIOS = Path(__file__).resolve().parent.parent.parent / "scenarios"

INVALID = """\
scenario: wrong
clod: {}
cloud: {instance_types: {small: {slots: -1}}}
story:
  - register: {node: i-2}
    expect: {max_volumes: 3}
"""


def run(*arguments: str) -> tuple[int, list[str], list[str]]:
    """Run a command; return exit code, and the lines of standard output and error."""
    result = CliRunner().invoke(main, arguments)
    return result.exit_code, result.stdout.splitlines(), result.stderr.splitlines()


def test_check_validates_every_file_and_fails_if_any_is_invalid(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.chdir(tmp_path)
    (tmp_path / "right.yaml").write_text("{scenario: right, story: [{advance: 1s}]}\n")
    (tmp_path / "odd.yaml").write_text("{scenario: odd, cloud: {zones: ['a b']}}\n")
    (tmp_path / "wrong.yaml").write_text(INVALID)

    code, out, (notice, *errors) = run("check", "odd.yaml", "wrong.yaml", "right.yaml", "no")

    assert code == 1
    assert out == ["odd.yaml: ok, 0 steps", "right.yaml: ok, 1 step"]
    assert notice.startswith('notice: odd.yaml:1:17: cloud: "a b" is not a valid ')
    positions = [line.split(": ")[0] for line in errors[:-1]]
    assert positions == ["wrong.yaml:2:1", "wrong.yaml:3:34", "wrong.yaml:6:14"]
    assert 'did you mean "cloud"?' in errors[0]
    assert 'built-in scenario "no"' in errors[-1]


def test_check_accepts_a_built_in_scenario_name() -> None:
    code, out, err = run("check", "kep-6011-example")

    assert (code, err) == (0, [])
    assert re.fullmatch(r"scenarios/kep-6011-example\.yaml: ok, \d+ steps", out[0])


def test_check_requires_an_argument() -> None:
    assert run("check")[0] == 2


def test_the_schema_is_printed() -> None:
    code, out, err = run("schema")

    assert (code, err) == (0, [])
    assert json.loads("".join(out)) == json_schema()


def test_every_built_in_scenario_is_listed_with_a_description() -> None:
    lines = [line.split(maxsplit=1) for line in run("scenarios")[1]]

    assert [name for name, _ in lines] == sorted(path.stem for path in SCENARIOS.iterdir())
    assert all(len(about) > 20 for _, about in lines)


def test_printed_built_in_scenario_is_valid(tmp_path: Path) -> None:
    code, out, _ = run("scenarios", "three-zones")
    (tmp_path / "mine.yaml").write_text("\n".join(out))

    assert (code, run("check", str(tmp_path / "mine.yaml"))[0]) == (0, 0)
    assert "scenario: three-zones" in out


def test_printing_an_unknown_scenario_suggests_a_name() -> None:
    code, _, err = run("scenarios", "tree-zones")

    assert code == 2
    assert err[-1].endswith('did you mean "three-zones"?')


@pytest.mark.parametrize(
    ("content", "file"),
    [
        (b"\x7fELF\x02\0\0\xff", "scenarios/csi-sanity.yaml"),
        (b"\x7fELF\x02\0\0", "scenarios/csi-sanity.yaml"),
        (b"#!/bin/sh\nexec scenario-runner\n", "scenarios/csi-sanity.yaml"),
        (None, "scenarios/csi-sanity.yaml"),
        (b"scenario: mine\n", "csi-sanity"),
    ],
)
def test_only_a_scenario_file_takes_precedence_over_a_built_in_of_the_same_name(
    tmp_path, monkeypatch, content, file
):
    monkeypatch.chdir(tmp_path)
    path = tmp_path / "csi-sanity"
    if content is None:
        path.mkdir()
    else:
        path.write_bytes(content)
        path.chmod(0o755)

    assert run("check", "csi-sanity")[1][0].startswith(f"{file}: ok")
