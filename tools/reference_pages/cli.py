"""The command references, from the `--help` output."""

from __future__ import annotations

import re
from collections.abc import Iterator

import click

from mockdriver.cli import main
from mockdriver.cli.ctl import ctl

_HELP_OPTION = re.compile(r"\n  -h, --help .*|\n\n.*:\n  -h, --help .*$")
_COMMON_CTL_OPTIONS = re.compile(r"(\n\nOptions:)?\n  -o, --output .*(\n .*)*")
_INTRODUCTION = """\
# CLI reference

This page shows the `--help` output of each command. The [`ctl` commands](ctl-commands.md) have
their own page.
"""
_CTL_INTRODUCTION = """\
# `ctl` commands

This page shows the `--help` output of each command. [Control a running server](ctl.md) lists common
tasks, and explains the syntax. The options of `ctl` itself also work after any command.
"""


def render() -> str:
    """Return the page of the top-level commands."""
    sections = [f"## {name}\n\n{_block(text)}" for name, text in _helps(_root()) if name != "ctl"]
    return "\n".join([_INTRODUCTION, *sections])


def render_ctl() -> str:
    """Return the page of the `ctl` commands."""
    context = click.Context(ctl, _root(), "ctl")
    sections = [
        f"## {name}\n\n{_block(_COMMON_CTL_OPTIONS.sub('', text))}"
        for name, text in _helps(context)
    ]
    return "\n".join([_CTL_INTRODUCTION, _block(context.get_help()), *sections])


def _root() -> click.Context:
    return click.Context(main, info_name="mockdriver", terminal_width=100, **main.context_settings)


def _helps(parent: click.Context) -> Iterator[tuple[str, str]]:
    """Yield the name and help of each visible command in a group."""
    group = parent.command
    assert isinstance(group, click.Group)
    for name in group.list_commands(parent):
        command = group.get_command(parent, name)
        if command is not None and not command.hidden:
            yield name, click.Context(command, parent, name, **command.context_settings).get_help()


def _block(help_text: str) -> str:
    lines = _HELP_OPTION.sub("", help_text).splitlines()
    return "\n".join(["```text", *map(str.rstrip, lines), "```\n"])
