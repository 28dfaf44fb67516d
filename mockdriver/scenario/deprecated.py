"""In release fe80cd3, `scenario.load` also read the story. `story.load` does that now."""

from __future__ import annotations

from collections.abc import Callable
from functools import wraps
from importlib import import_module
from typing import Any, TypeVar, cast

from mockdriver.deprecated import warn

_Callable = TypeVar("_Callable", bound=Callable[..., Any])

_REPLACEMENT = "mockdriver.story.load"


def accepts_story(load: _Callable) -> _Callable:
    """Forward a call with `story=True` to the function of the same name in `story.load`."""

    @wraps(load)
    def function(*args: Any, story: bool | None = None, **kwargs: Any) -> Any:
        if story is not None:
            warn(f"{load.__name__}(story=...)", f"{_REPLACEMENT} to read a story")
        target = getattr(import_module(_REPLACEMENT), load.__name__) if story else load
        return target(*args, **kwargs)

    return cast(_Callable, function)


def with_story(cls: _Callable) -> _Callable:
    """Read `LoadedScenario.story` on demand. A property would hide the field of the subclass."""

    def fallback(scenario: Any, name: str) -> Any:
        if name != "story":
            return object.__getattribute__(scenario, name)
        warn("LoadedScenario.story", _REPLACEMENT)
        return import_module(_REPLACEMENT).loads(scenario.text, scenario.file).story

    cast(Any, cls).__getattr__ = fallback
    return cls
