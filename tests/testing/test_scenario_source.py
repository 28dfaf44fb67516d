"""What a test gives as its scenario, checked where it is given."""

from __future__ import annotations

from pathlib import Path
from types import MappingProxyType
from typing import Any

import pytest

from mockdriver.scenario.loader import loads
from mockdriver.testing.options import scenario_source


def test_a_dict_becomes_a_file_that_says_the_same() -> None:
    given = {"scenario": "ä😀", "about": "1e5", "cloud": MappingProxyType({"zones": ("no", "2")})}
    loaded = loads(scenario_source(given).yaml)
    assert (loaded.name, loaded.about) == ("ä😀", "1e5")
    assert [zone.name for zone in loaded.start.store.zones] == ["no", "2"]


@pytest.mark.parametrize(
    ("given", "problem"),
    [
        (
            {"cloud": {"zones": {"a"}}},
            r"a scenario cannot contain \{'a'\}; use JSON-compatible values",
        ),
        ({"about": Path("x")}, r"a scenario cannot contain PosixPath\('x'\)"),
        (7, "invalid scenario 7; expected a name, a path, YAML or a dict"),
        (None, "invalid scenario None"),
    ],
)
def test_what_no_scenario_can_hold_is_told_by_its_value(given: Any, problem: str) -> None:
    with pytest.raises(TypeError, match=problem):
        scenario_source(given)
