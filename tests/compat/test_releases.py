"""The public surface and the stored data of earlier releases still work.

The directories next to this file were written by the releases they are named after. Do not update
them to make a test pass.
"""

import json
import shutil
from pathlib import Path

import pytest
from click.testing import CliRunner

from mockdriver.cli import main
from tests.compat.surface import differences, reflected_server, surface

HERE = Path(__file__).parent
RELEASE = HERE / "fe80cd3"


def test_nothing_is_missing_from_the_public_surface():
    frozen, current = json.loads((RELEASE / "surface.json").read_text()), surface()

    missing = {section: set(lines) - set(current[section]) for section, lines in frozen.items()}

    assert missing == {section: set() for section in frozen}


def test_state_file_gives_the_recorded_responses(tmp_path):
    state = shutil.copyfile(RELEASE / "state.db", tmp_path / "state.db")
    changed = []
    with reflected_server("--state", state) as server:
        for recorded in json.loads((RELEASE / "answers.json").read_text()):
            response = server.call(recorded["call"], recorded["request"])
            if "apis" in response:  # Compared by name, because APIs may be added.
                response["apis"] = {api["name"]: api for api in response["apis"]}
            changed += differences(recorded["answer"], response, recorded["call"])

    assert changed == []


@pytest.mark.parametrize("release", ["ae3c9b1", "fe80cd3"])
def test_scenarios_play_unchanged(release):
    files = sorted(map(str, (HERE / release / "scenarios").iterdir()))

    result = CliRunner().invoke(main, ["play", *files])

    assert result.exit_code == 0, result.output


def test_differences_reports_changes_but_not_additions():
    found = differences({"a": [1], "b": 2}, {"a": [3], "c": 4}, "x")

    assert list(found) == ["x.a[0]: was 1, is 3", "x.b: was 2, is None"]
