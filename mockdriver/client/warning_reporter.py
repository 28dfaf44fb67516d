"""Reports warnings about a request or its result, such as a name that matches nothing.

Python's `warnings` module is not used, because `-W error` would turn these into failures outside
strict mode.
"""

from __future__ import annotations

import logging
import os
import re
import sys
from collections.abc import Iterator, Mapping, Sequence
from typing import Any, TypeVar

from mockdriver.client.errors import CallsNotAsExpected
from mockdriver.message_text import printable

STRICT_VARIABLE = "MOCKDRIVER_STRICT"
_TRUE, _FALSE = ("1", "true", "yes", "on"), ("", "0", "false", "no", "off")

_log = logging.getLogger("mockdriver.client.warnings")
"""If this logger has a handler, warnings go to it instead of to standard error.

The pytest plugin installs such a handler.
"""

_Response = TypeVar("_Response")

ZERO_TIMES_NOTICE = "fault.times: 0 means no limit; to turn a fault off, set enabled to false"

_NOTICE = "notice: "
_MAX_REMEMBERED = 1_000
_CHANGING_NUMBERS = re.compile(r"\d+ older calls?")
_PATTERN_FIELDS = ("rpc", "service", "node_id", "volume_id", "code", "fault", "message", "note")


class StrictModeError(CallsNotAsExpected):
    """A warning occurred in strict mode."""


class WarningReporter:
    """Prints each distinct warning once or, in strict mode, raises StrictModeError."""

    def __init__(self, strict: bool | None = None) -> None:
        """Create a reporter.

        If `strict` is None, the value comes from MOCKDRIVER_STRICT. Raises ValueError if that
        variable is invalid.
        """
        self._printed: set[str] = set()
        self.set_strict(strict)

    def set_strict(self, strict: bool | None) -> None:
        self._is_strict = _strict_from_environment() if strict is None else strict
        self._opted_out = strict is False

    def report(self, warnings: Sequence[str], *, may_raise: bool = True) -> None:
        """Print or log warnings or, in strict mode, raise StrictModeError.

        Pass `may_raise=False` if the caller is about to raise a more specific error, which
        StrictModeError would hide.
        """
        if warnings and self._is_strict and may_raise:
            raise StrictModeError("\n  ".join(["warnings are errors in strict mode:", *warnings]))
        self._emit(warnings, opted_out=self._opted_out)

    def notify(self, notices: Sequence[str]) -> None:
        """Print or log notices, which fail no test, even in strict mode."""
        self._emit([_NOTICE + text for text in notices], opted_out=True)

    def check(self, response: _Response) -> _Response:
        """Report the warnings and notices in a control API response, and return the response."""
        self.notify(getattr(response, "notices", ()))
        self.report(response_warnings(response), may_raise=getattr(response, "met", True))
        return response

    def _emit(self, warnings: Sequence[str], *, opted_out: bool) -> None:
        for text in map(printable, warnings):
            # The root logger's handlers are bypassed, because tests assert on what they capture.
            record = logging.makeLogRecord(
                {"msg": text, "levelno": logging.WARNING, "opted_out": opted_out}
            )
            for handler in _log.handlers:
                handler.handle(record)
            if not _log.handlers:
                self._print_once(text)

    def _print_once(self, text: str) -> None:
        if (key := _CHANGING_NUMBERS.sub("", text)) not in self._printed:
            if len(self._printed) >= _MAX_REMEMBERED:
                self._printed.clear()
            self._printed.add(key)
            label = "" if text.startswith(_NOTICE) else "warning: "
            sys.stderr.write(f"mockdriver: {label}{text}\n")


def _strict_from_environment() -> bool:
    value = os.environ.get(STRICT_VARIABLE, "")
    if value.lower() not in (*_TRUE, *_FALSE):
        raise ValueError(f"invalid {STRICT_VARIABLE}={value!r}; expected 1, true, 0 or false")
    return value.lower() in _TRUE


def response_warnings(response: Any) -> list[str]:
    """Return the server's warnings about a control API request.

    `Call.warnings` is skipped, because that field describes the journaled CSI call instead.
    """
    return [] if response.DESCRIPTOR.name == "Call" else [*getattr(response, "warnings", ())]


def blank_warnings(fields: Mapping[str, object], *, is_fault: bool = False) -> list[str]:
    """Return a warning for each condition of a filter or a fault that is None or empty.

    A blank value often comes from an unset variable in the test. The server cannot detect it,
    because protobuf does not send empty strings.
    """
    conditions = ("node_id", "calls") if is_fault else (*_PATTERN_FIELDS, "after")
    ignored = [
        f"{name} is blank, so the condition is ignored"
        for name in conditions
        if name in fields and fields[name] in (None, "")
    ]
    return [*ignored, *_blank_paths(fields, "request"), *_blank_paths(fields, "response")]


def _blank_paths(fields: Mapping[str, object], side: str) -> Iterator[str]:
    patterns = fields.get(side)
    for path, value in patterns.items() if isinstance(patterns, Mapping) else ():
        if value is None:
            yield f'{side}.{path} is None, so it matches only the string "None"'
        elif isinstance(value, list | tuple | set):
            yield f"{side}.{path} takes one value, so a {type(value).__name__} matches nothing"
        elif value == "" and path.lower().endswith(("id", "ids", "name", "path", "disk")):
            yield f"{side}.{path} is blank, so it matches only calls that omit the field"
