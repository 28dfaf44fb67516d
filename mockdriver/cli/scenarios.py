"""The commands about scenario files: ``check``, ``scenarios`` and ``schema``."""

from __future__ import annotations

import json
import sys

import click

from mockdriver.message_text import plural
from mockdriver.scenario.document.source import read_text
from mockdriver.scenario.shipped import names, shipped, shipped_file
from mockdriver.story.load import load
from mockdriver.story.schema import json_schema
from mockdriver.validation.errors import ScenarioErrors, unknown_name


@click.command()
@click.argument("files", nargs=-1, required=True, metavar="FILE|NAME...")
def check(files: tuple[str, ...]) -> None:
    """Validate scenario files.

    Each argument is a file, a built-in scenario, or - for standard input. Cross-references are
    checked once all keys and values are valid. Exits with 1 if a file has errors. Warnings and
    notices do not affect the exit status.
    """
    has_errors = False
    for name in files:
        try:
            loaded = load(name)
        except ScenarioErrors as errors:
            has_errors = True
            click.echo(str(errors), err=True)
        else:
            for warning in loaded.warnings:
                click.echo(f"warning: {warning}", err=True)
            for notice in loaded.notices:
                click.echo(f"notice: {notice}", err=True)
            click.echo(f"{loaded.file}: ok, {plural(len(loaded.story), 'step')}")
    sys.exit(1 if has_errors else 0)


@click.command()
@click.argument("name", required=False)
def scenarios(name: str | None) -> None:
    """List the built-in scenarios, or print one as a starting point.

    Example: mockdriver scenarios resource-exhausted > my-scenario.yaml
    """
    if name is None:
        _list_scenarios()
    elif name in names():
        click.echo(read_text(*shipped_file(name)), nl=False)
    else:
        raise click.UsageError(unknown_name("built-in scenario", name, names()))


def _list_scenarios() -> None:
    descriptions = shipped()
    width = max(map(len, descriptions))
    for name, about in descriptions.items():
        click.echo(f"{name:{width}}  {about}")


@click.command()
def schema() -> None:
    """Print the JSON Schema of scenario files, for editors."""
    click.echo(json.dumps(json_schema(), indent=2))
