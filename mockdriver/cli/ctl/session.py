"""What each command of ``mockdriver ctl`` works with: the RPCs of a server, and how it ends.

Nothing of gRPC is imported before a command runs: help needs none of it.
"""

from __future__ import annotations

import sys
from collections.abc import Iterator, Mapping
from contextlib import contextmanager
from functools import cached_property
from typing import TYPE_CHECKING, Any, NoReturn

import click

from mockdriver.endpoint import DEFAULT_ENDPOINT
from mockdriver.validation.errors import printable, unknown_name

if TYPE_CHECKING:
    from mockdriver.client import CallFailed
    from mockdriver.client.rpc import Connection

ENDPOINT_VARIABLES = ["MOCKDRIVER_CONTROL_ENDPOINT", "MOCKDRIVER_ENDPOINT", "CSI_ENDPOINT"]

REFUSED, USAGE, UNREACHABLE, TOO_LATE, INTERRUPTED = 1, 2, 3, 4, 130
"""The exit codes besides 0."""

DEADLINE_SECONDS = 10.0


class Failed(click.ClickException):
    """The end of a command that did not come to what it was meant to, in a line or a few."""

    def __init__(self, message: str, exit_code: int = REFUSED) -> None:
        """Take text that may come from a server: it is made printable, line by line."""
        super().__init__("\n".join(map(printable, message.splitlines())))
        self.exit_code = exit_code  # type: ignore[misc]  # click's own are per class


class Session:
    """The RPCs of a server, those of the control API and those of CSI."""

    def __init__(self, endpoint: str | None, deadline_seconds: float = DEADLINE_SECONDS) -> None:
        self._endpoint = endpoint or DEFAULT_ENDPOINT
        self._deadline_seconds = deadline_seconds
        self._open: list[Connection] = []

    @cached_property
    def rpcs(self) -> Mapping[str, Any]:
        """All RPCs by service and name, as in `Cloud.Attach`; raises EndpointError."""
        from mockdriver.client import (  # noqa: PLC0415 - see above
            ControlError,
            CsiError,
            control_rpcs,
            csi_rpcs,
        )
        from mockdriver.client.rpc import Connection  # noqa: PLC0415 - see above

        found = {}
        for module, error in ((control_rpcs, ControlError), (csi_rpcs, CsiError)):
            connection = Connection(self._endpoint, self._deadline_seconds, error)
            self._open.append(connection)
            for service in module.SERVICES:
                for name, rpc in vars(service(connection)).items():
                    found[f"{service.__name__}.{name}"] = rpc
        return found

    def rpc(self, name: str) -> Any:
        """Return an RPC by its name, with its service where several have one of that name."""
        found = [full for full in self.rpcs if name in (full, full.partition(".")[2])]
        if len(found) == 1:
            return self.rpcs[found[0]]
        if found:
            raise click.UsageError(f"{name} is ambiguous; use {' or '.join(found)}")
        known = self.rpcs if "." in name else [full.partition(".")[2] for full in self.rpcs]
        raise click.UsageError(unknown_name("RPC", name, known))

    def close(self) -> None:
        for connection in self._open:
            connection.channel.close()


def setting(context: click.Context | None, name: str) -> str | None:
    """Return an option's value: the command's own, or that of `ctl` before its name."""
    while context is not None:
        if context.params.get(name):
            return str(context.params[name])
        context = context.parent
    return None


@contextmanager
def connected() -> Iterator[Session]:
    """Yield what the command works with, and end it with the right exit code if a call fails."""
    from mockdriver.client import CallFailed  # noqa: PLC0415 - see above

    opened = Session(setting(click.get_current_context(), "endpoint"))
    try:
        yield opened
    except CallFailed as error:
        _end(error)
    except KeyboardInterrupt:
        sys.exit(INTERRUPTED)
    finally:
        opened.close()


def _end(failed: CallFailed) -> NoReturn:
    from mockdriver.client.errors import ControlError, unreachable_reason  # noqa: PLC0415 - see above

    code = failed.code.name
    if not isinstance(failed, ControlError):
        why = unreachable_reason(failed.endpoint) if code == "UNAVAILABLE" else None
        raise Failed(why or f"{code}: {failed.message}", UNREACHABLE if why else REFUSED)
    exit_codes = {"INVALID_ARGUMENT": USAGE, "DEADLINE_EXCEEDED": TOO_LATE}
    raise Failed(failed.message, exit_codes.get(code, REFUSED if failed.error else UNREACHABLE))
