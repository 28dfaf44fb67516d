"""Options, option types and help layout for the commands."""

from __future__ import annotations

from collections.abc import Callable, Mapping, Sequence
from pathlib import Path
from typing import Any, TypeVar

import click

from mockdriver.deprecated import forward_names
from mockdriver.durations import ALLOWED, parse_duration
from mockdriver.endpoint import TcpAddress, parse_host_port
from mockdriver.message_text import quoted
from mockdriver.validation.errors import not_allowed

forward_names(globals())

_Function = TypeVar("_Function", bound=Callable[..., Any])


def option(
    flag: str,
    *names: str,
    prefix: str = "MOCKDRIVER_",
    envvar: str | None = None,
    read: Callable[[Any], object] | None = None,
    **settings: Any,
) -> Callable[[_Function], _Function]:
    """Declare a click option that an environment variable can also set.

    The variable is `prefix` followed by the flag: MOCKDRIVER_LOG_FORMAT sets --log-format. Each
    alias has a variable too, and `envvar` adds another. `read` parses the value. If it raises
    ValueError, the message becomes a usage error.
    """

    def read_value(ctx: click.Context, parameter: click.Parameter, value: Any) -> Any:
        try:
            return value if read is None or value is None else read(value)
        except ValueError as error:
            raise click.BadParameter(str(error)) from None

    flags = [name for name in (flag, *names) if name.startswith("--")]
    variables = [prefix + name.removeprefix("--").replace("-", "_").upper() for name in flags]
    variables += [envvar] if envvar else []
    return click.option(
        flag,
        *names,
        envvar=variables if len(variables) > 1 else variables[0],
        callback=read_value,
        **settings,
    )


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
        for title, section in {**sections, "Other options": list(rows.values())}.items():
            with formatter.section(title):
                formatter.write_dl(section)


class Duration(click.ParamType):  # type: ignore[type-arg]  # not generic in click 8.2
    """A duration such as `1m30s`, converted to seconds."""

    name = "duration"

    def __init__(self, *, positive: bool = False) -> None:
        self._positive = positive

    def convert(
        self, value: str, param: click.Parameter | None, ctx: click.Context | None
    ) -> float:
        seconds = parse_duration(value)
        if self._positive and not seconds:
            self.fail(f"{quoted(value)} must be greater than zero and {ALLOWED}", param, ctx)
        if seconds is None:
            self.fail(not_allowed(value, ALLOWED), param, ctx)
        return seconds


def tcp_address(text: str) -> TcpAddress:
    address = parse_host_port(text, prefix="tcp://")
    if address.port == 0:
        raise ValueError(f"{quoted(text)}: the port must be between 1 and 65535")
    return address


def junit_option(help: str, prefix: str = "MOCKDRIVER_") -> Callable[[_Function], _Function]:
    """Declare --junit. Pass its value to `output_files.open_junit`."""
    path = click.Path(dir_okay=False, path_type=Path)
    return option("--junit", "junit_file", prefix=prefix, type=path, metavar="FILE", help=help)


health_option = option(
    "--health",
    "health_address",
    read=tcp_address,
    metavar="HOST:PORT",
    help="Serve gRPC health checks for Kubernetes probes on this address.",
)

verbosity_option = option(
    "--v",
    "-v",
    expose_value=False,
    metavar="LEVEL",
    help="Ignored. Accepted because CSI manifests commonly pass it.",
)
