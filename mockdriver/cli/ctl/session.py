"""Connects ``mockdriver ctl`` to a server, and maps failed calls to exit codes.

gRPC is imported only when a command runs, which keeps --help fast.
"""

from __future__ import annotations

import re
import sys
from collections.abc import Iterator, Mapping
from contextlib import contextmanager
from functools import cached_property
from typing import TYPE_CHECKING, Any, NoReturn

import click

from mockdriver.endpoint import DEFAULT_ENDPOINT
from mockdriver.message_text import printable
from mockdriver.validation.errors import unknown_name

if TYPE_CHECKING:
    from mockdriver.client import CallFailed
    from mockdriver.client.rpc import Connection

ENDPOINT_VARIABLES = ["MOCKDRIVER_CONTROL_ENDPOINT", "MOCKDRIVER_ENDPOINT", "CSI_ENDPOINT"]

REJECTED, USAGE, UNREACHABLE, TIMED_OUT, INTERRUPTED = 1, 2, 3, 4, 130
"""The nonzero exit codes."""

DEADLINE_SECONDS = 10.0


class CommandError(click.ClickException):
    """A command failure, with its message and exit code."""

    def __init__(self, message: str, exit_code: int = REJECTED) -> None:
        """Create the error. The message may come from a server, so it is escaped for printing."""
        super().__init__("\n".join(map(printable, message.splitlines())))
        self.exit_code = exit_code  # type: ignore[misc]  # click declares it as a ClassVar


class Session:
    """The control API and CSI RPCs of one server."""

    def __init__(self, endpoint: str | None, deadline_seconds: float = DEADLINE_SECONDS) -> None:
        self.endpoint = endpoint or DEFAULT_ENDPOINT
        self.deadline_seconds = deadline_seconds
        self._connections: list[Connection] = []
        self.warnings: list[str] = []
        """The warnings to print when the command ends."""

    @cached_property
    def rpcs(self) -> Mapping[str, Any]:
        """All RPCs by qualified name, such as `Cloud.Attach`. Raises EndpointError."""
        from mockdriver.client import (  # noqa: PLC0415 - see above
            ControlError,
            CsiError,
            control_rpcs,
            csi_rpcs,
        )
        from mockdriver.client.rpc import Connection  # noqa: PLC0415 - see above

        rpcs = {}
        for module, error in ((control_rpcs, ControlError), (csi_rpcs, CsiError)):
            connection = Connection(self.endpoint, self.deadline_seconds, error)
            self._connections.append(connection)
            for service in module.SERVICES:
                for name, rpc in vars(service(connection)).items():
                    rpcs[f"{service.__name__}.{name}"] = rpc
        return rpcs

    def rpc(self, name: str) -> Any:
        """Look up an RPC by name. The service prefix is required only if the name is ambiguous."""
        matches = [
            qualified
            for qualified in self.rpcs
            if name.lower() in (qualified.lower(), qualified.partition(".")[2].lower())
        ]
        if len(matches) == 1:
            return self.rpcs[matches[0]]
        if matches:
            raise click.UsageError(f"{name} is ambiguous; use {' or '.join(matches)}")
        known = (
            self.rpcs if "." in name else [qualified.partition(".")[2] for qualified in self.rpcs]
        )
        raise click.UsageError(unknown_name("RPC", name, known))

    def report_warnings(self) -> None:
        """Print the warnings so far. Raises CommandError if there are any in strict mode."""
        has_warnings = bool(self.warnings)
        self.print_warnings()
        if has_warnings and setting(click.get_current_context(), "strict"):
            raise CommandError("warnings are errors in strict mode")

    def print_warnings(self) -> None:
        for warning in dict.fromkeys(self.warnings):
            click.echo(f"warning: {printable(warning)}", err=True)
        self.warnings.clear()

    def close(self) -> None:
        for connection in self._connections:
            connection.channel.close()


def setting(context: click.Context | None, name: str) -> str | None:
    """Return an option's value. A value after the command name overrides one before it."""
    while context is not None:
        if context.params.get(name):
            return str(context.params[name])
        context = context.parent
    return None


@contextmanager
def connected() -> Iterator[Session]:
    """Yield a Session, and exit with the matching code if a call fails.

    Warnings go to standard error, and are failures in strict mode.
    """
    from mockdriver.client import CallFailed  # noqa: PLC0415 - see above

    session = Session(setting(click.get_current_context(), "endpoint"))
    try:
        yield session
        session.report_warnings()
    except CallFailed as error:
        _raise_command_error(error)
    except KeyboardInterrupt:
        sys.exit(INTERRUPTED)
    finally:
        session.print_warnings()
        session.close()


def with_example(error: str) -> str:
    """Add an example to an error about a volume capability, whose JSON is hard to guess."""
    field = re.search("volume_capabilit(y|ies)", error)
    example = '{"mount": {}, "access_mode": {"mode": "SINGLE_NODE_WRITER"}}'
    return f"{error.rstrip('.')}; for example, {field[0]}='{example}'" if field else error


def _raise_command_error(failed: CallFailed) -> NoReturn:
    from mockdriver.client.errors import ControlError, unreachable_reason  # noqa: PLC0415 - see above

    code = failed.code.name
    if not isinstance(failed, ControlError):
        reason = unreachable_reason(failed.endpoint) if code == "UNAVAILABLE" else None
        message = with_example(failed.message) if "required" in failed.message else failed.message
        raise CommandError(reason or f"{code}: {message}", UNREACHABLE if reason else REJECTED)
    exit_codes = {"INVALID_ARGUMENT": USAGE, "DEADLINE_EXCEEDED": TIMED_OUT}
    raise CommandError(
        failed.message, exit_codes.get(code, REJECTED if failed.error else UNREACHABLE)
    )
