"""Unexpected values in any step argument cause validation errors, never a crash."""

from __future__ import annotations

import json
from typing import Any

import pytest

from mockdriver.scenario import report
from mockdriver.story.control_verbs import arguments_of
from mockdriver.story.load import loads
from mockdriver.story.model import CO_VERBS, Expect, StoryFault
from mockdriver.story.reader import FAULT_VERBS, VERBS
from mockdriver.story.shorthands import EXTRA_ARGUMENTS
from mockdriver.validation.errors import ScenarioErrors

UNEXPECTED_VALUES: list[Any] = [
    None,
    True,
    -1,
    1.5,
    2**62,
    "",
    "a\nb",
    [],
    ["x"],
    [{}],
    [[]],
    {},
    {"x": {"x": []}},
]


def names_of(verb: str) -> list[str]:
    if verb in FAULT_VERBS:
        return list(StoryFault.key_spellings())
    if verb in CO_VERBS:
        return list(CO_VERBS[verb].key_spellings())
    return [*arguments_of(verb), *EXTRA_ARGUMENTS.get(verb, ())]


@pytest.mark.parametrize("value", UNEXPECTED_VALUES, ids=repr)
def test_unexpected_value_in_a_story_step_causes_no_traceback(
    value: Any, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(report, "MAX_ERRORS", 10**6)
    steps: list[dict[str, Any]] = []
    for verb in VERBS:
        names = names_of(verb)
        steps += [{verb: value}, {verb: dict.fromkeys(names, value)}]
        steps += [{verb: {name: value}} for name in names]
    steps += [{"refresh": {}, "expect": {name: value}} for name in (*Expect.key_spellings(), "OK")]
    with pytest.raises(ScenarioErrors) as caught:
        loads(json.dumps({"scenario": "x", "story": steps}), "f")
    assert all(line.isprintable() for line in str(caught.value).splitlines())
