"""Lists a command's options under headings in --help."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from typing import Any

import click

_OTHER = "Other options"


class GroupedCommand(click.Command):
    """A command whose help lists options under headings.

    `groups` maps each heading to its flags, in order. The remaining options come last.
    """

    def __init__(
        self, *arguments: Any, groups: Mapping[str, Sequence[str]], **settings: Any
    ) -> None:
        super().__init__(*arguments, **settings)
        self.groups = groups

    def format_options(self, ctx: click.Context, formatter: click.HelpFormatter) -> None:
        rows = {
            option.opts[0]: row
            for option in self.get_params(ctx)
            if (row := option.get_help_record(ctx))
        }
        sections = {title: list(map(rows.pop, flags)) for title, flags in self.groups.items()}
        for title, section in {**sections, _OTHER: list(rows.values())}.items():
            with formatter.section(title):
                formatter.write_dl(section)
