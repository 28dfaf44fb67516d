"""The list of built-in scenarios, from their `about` keys."""

from __future__ import annotations

from mockdriver.scenario.shipped import DEFAULT, shipped

_INTRODUCTION = f"""\
# Built-in scenarios

Pass one of these names wherever you can pass a [scenario file](scenarios.md). The default is
`{DEFAULT}`.

| Task | Command |
|---|---|
| Start a server with its cloud and faults | `mockdriver serve --scenario NAME` |
| Load it into a running server | `mockdriver ctl load NAME` |
| Run its [story](stories.md) | `mockdriver play NAME` |
| Copy it as a starting point | `mockdriver scenarios NAME > my-scenario.yaml` |

A description includes what happens in the story. Only `play` runs those steps.

| Name | Description |
|---|---|
"""


def render() -> str:
    """Return the text of the page."""
    return _INTRODUCTION + "".join(
        f"| [`{name}`](../../scenarios/{name}.yaml) | {about} |\n"
        for name, about in shipped().items()
    )
