"""The stories of all built-in scenarios pass in strict mode."""

from __future__ import annotations

import tempfile
from pathlib import Path

import pytest

from mockdriver.play import play
from mockdriver.story.load import load
from tests.play.stories import assert_passes

FILES = sorted((Path(__file__).resolve().parent.parent.parent / "scenarios").iterdir())
NAMES = [file.stem for file in FILES]


@pytest.mark.parametrize("file", FILES, ids=NAMES)
def test_built_in_story_passes(file: Path) -> None:
    results = list(play(load(str(file)), strict=True))
    failures = [result for result in results if not result.passed]

    assert results
    assert [(item.step.line, item.step.verb, item.mismatches) for item in failures] == []


def test_story_runs_with_a_long_temporary_directory_path(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    directory = tmp_path / ("long" * 25)
    directory.mkdir()
    monkeypatch.setattr(tempfile, "tempdir", str(directory))

    assert_passes("- register: {node: i-1}")
