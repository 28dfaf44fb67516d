"""Conversion and validation of the `scenario` argument."""

from __future__ import annotations

from pathlib import Path
from types import MappingProxyType
from typing import Any

import pytest

from mockdriver.scenario.loader import loads
from mockdriver.testing.options import scenario_source


def test_scenario_dict_is_converted_to_equivalent_yaml() -> None:
    scenario = {
        "scenario": "ä😀",
        "about": "1e5",
        "cloud": MappingProxyType({"zones": ("no", "2")}),
    }
    loaded = loads(scenario_source(scenario).yaml)
    assert (loaded.name, loaded.about) == ("ä😀", "1e5")
    assert [zone.name for zone in loaded.start.store.zones] == ["no", "2"]


@pytest.mark.parametrize(
    ("scenario", "problem"),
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
def test_unsupported_scenario_value_is_named_in_the_error(scenario: Any, problem: str) -> None:
    with pytest.raises(TypeError, match=problem):
        scenario_source(scenario)
