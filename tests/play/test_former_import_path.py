import sys
from importlib import import_module

import pytest

from mockdriver.play import play


def test_scenario_load_still_returns_a_playable_story(monkeypatch):
    monkeypatch.delitem(sys.modules, "mockdriver.scenario.load", raising=False)
    with pytest.deprecated_call():
        former = import_module("mockdriver.scenario.load")
    del sys.modules["mockdriver.scenario.load"]

    loaded = former.loads("scenario: x\nstory: [advance: 1s]")

    assert isinstance(loaded, former.LoadedScenario)
    assert [(result.step, result.passed) for result in play(loaded)] == [(loaded.story[0], True)]
    assert former.load("kep-6011-example", story=False).story == ()
