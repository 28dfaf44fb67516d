"""Runs `mockdriver ctl` in the test process."""

from __future__ import annotations

import json
from collections.abc import Mapping
from dataclasses import dataclass
from typing import Any

from click.testing import CliRunner

from mockdriver.cli import main
from tests.client.fake_control import FakeControl

VARIABLES = (
    "CSI_ENDPOINT",
    "MOCKDRIVER_CONTROL_ENDPOINT",
    "MOCKDRIVER_CTL_OUTPUT",
    "MOCKDRIVER_ENDPOINT",
    "MOCKDRIVER_STRICT",
    "NO_COLOR",
)
"""Environment variables that affect `ctl`. They are unset unless a test sets them."""


@dataclass(frozen=True)
class CommandResult:
    exit_code: int
    stdout: str
    stderr: str

    @property
    def lines(self) -> list[str]:
        """The lines of standard output."""
        return self.stdout.splitlines()

    @property
    def data(self) -> Any:
        """Standard output, parsed as JSON."""
        return json.loads(self.stdout)


def ctl(
    *args: str,
    at: FakeControl | None = None,
    color: bool = False,
    variables: Mapping[str, str] | None = None,
) -> CommandResult:
    """Run a command, against the fake control API `at` if it is set."""
    arguments = ["ctl", *args]
    if at is not None:
        arguments += ["--endpoint", str(at.path)]
    environment = {**dict.fromkeys(VARIABLES), **(variables or {})}
    result = CliRunner().invoke(main, arguments, env=environment, color=color)
    if result.exception is not None and not isinstance(result.exception, SystemExit):
        raise result.exception
    return CommandResult(result.exit_code, result.stdout, result.stderr)
