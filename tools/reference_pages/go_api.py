"""The Go module's reference, from `go doc`."""

from __future__ import annotations

import re
import subprocess

from tools.bootstrap import ROOT
from tools.go_toolchain import go, go_environment

_EXAMPLE = ROOT / "docs" / "fixtures" / "go"
"""A module that imports the package. `make test-setup` downloads its dependencies."""
_SECTION_START = re.compile(r"^(CONSTANTS|VARIABLES|FUNCTIONS)$|^(?=type (\w+))", re.MULTILINE)
_INTRODUCTION = """\
# Go API

This is the output of `go doc -all example.com/mockdriver`. Start with [Driver](#driver).
[Go module](go.md) explains how to install the module and use it in a suite.
"""


def render() -> str:
    """Return the text of the page, with a heading for each type."""
    command = [str(go()), "doc", "-all", "example.com/mockdriver"]
    output = subprocess.check_output(command, cwd=_EXAMPLE, env=go_environment(), text=True)
    _package_clause, _, text = output.expandtabs(4).replace("\nTYPES\n", "").partition("\n")
    overview, *parts = _SECTION_START.split(text)
    sections = [
        f"## {type_name or title.capitalize()}\n\n{_block(body)}"
        for title, type_name, body in zip(parts[::3], parts[1::3], parts[2::3], strict=True)
    ]
    return "\n".join([_INTRODUCTION, _block(overview), *sections])


def _block(text: str) -> str:
    return f"```text\n{text.strip()}\n```\n"
