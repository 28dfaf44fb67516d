from __future__ import annotations

from pathlib import Path

import pytest

import mockdriver
from mockdriver.scenario import shipped
from mockdriver.story.load import load
from mockdriver.validation.errors import ScenarioErrors

CHECKOUT = Path(__file__).parents[2]


def test_built_in_scenarios_are_found_next_to_the_package_in_a_checkout() -> None:
    assert shipped.directory() == CHECKOUT / "scenarios"


def test_built_in_scenarios_are_found_inside_an_installed_package(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    inside = tmp_path / "mockdriver" / "scenarios"
    inside.mkdir(parents=True)
    (inside / "b.yaml").write_text("scenario: b\nabout: B it is.\n")
    (inside / "a.yaml").write_text("scenario: a\n")
    (inside / "notes.txt").write_text("no scenario")
    monkeypatch.setattr(mockdriver, "__file__", str(inside.parent / "__init__.py"))
    assert shipped.shipped() == {"a": "", "b": "B it is."}
    assert load("b").about == "B it is."


def test_every_shipped_scenario_is_named_after_its_file_and_has_a_story() -> None:
    assert shipped.DEFAULT in shipped.names()
    for name, about in shipped.shipped().items():
        loaded = load(name)
        assert loaded.name == name
        assert loaded.file == f"scenarios/{name}.yaml"
        assert loaded.about == about != ""
        assert loaded.story


def test_argument_that_looks_like_a_path_is_read_as_a_file(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.chdir(tmp_path)
    for name in ("kep-6011-example.yaml", "./kep-6011-example", "x.yml"):
        with pytest.raises(ScenarioErrors, match=r"No such file or directory$"):
            load(name)


def test_existing_file_takes_precedence_over_built_in_name(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.chdir(tmp_path)
    Path("kep-6011-example").write_text("scenario: mine\n")
    assert load("kep-6011-example").name == "mine"


def test_unknown_scenario_name_gets_a_suggestion() -> None:
    with pytest.raises(ScenarioErrors) as caught:
        load("kep-6011-exampel")
    (line,) = str(caught.value).splitlines()
    assert line == (
        "kep-6011-exampel:1:1: file: no such file; unknown built-in scenario "
        '"kep-6011-exampel", did you mean "kep-6011-example"?'
    )


@pytest.mark.parametrize("name", ["", "a" * 5000, "a\0b"])
def test_invalid_file_name_gives_a_one_line_error(name: str) -> None:
    with pytest.raises(ScenarioErrors) as caught:
        load(name)
    (line,) = str(caught.value).splitlines()
    assert ":1:1: file: no such file" in line
