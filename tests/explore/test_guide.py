"""The correct tests of the Python guide pass the gate that the tutorial recommends."""

import re
import sys
from pathlib import Path
from types import ModuleType

import pytest

from tests.explore import orchestrator

GUIDE = Path(__file__).parents[2] / "docs/guides/test-a-python-orchestrator.md"
THREE_ZONES = pytest.mark.mockdriver(scenario="three-zones")


@pytest.mark.extended
@pytest.mark.parametrize(
    "test",
    [
        pytest.param("test_volume_lifecycle", marks=THREE_ZONES),
        "test_publish_is_retried",
        "test_lost_response_leaks_nothing",
        pytest.param("test_detach_during_lookup", marks=THREE_ZONES),
    ],
)
def test_guide_passes_the_strict_gate(run_explore, mockdriver, monkeypatch, test):
    guide = ModuleType("orchestrator")
    monkeypatch.setitem(sys.modules, guide.__name__, guide)
    for source in re.findall(r"(?s)```python file=\S+\n(.*?)```", GUIDE.read_text("utf-8")):
        exec(source, vars(guide))
    monkeypatch.setattr(orchestrator, "main", lambda *_: getattr(guide, test)(mockdriver))

    result = run_explore("--thorough --strict --ignore unreturned-id")

    assert result.exit_code == 0, result.output
