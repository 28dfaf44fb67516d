"""The line that marks the exit of a restarted component in its log.

One log offset then assigns both the output and the exits to a run of `make explore`.
"""

from __future__ import annotations

import re
from typing import NamedTuple

_LINE = re.compile(r"^e2e: (\S+) exited with (-?\d+)$", re.MULTILINE)


class Exit(NamedTuple):
    """The exit of a process. `code` is negative if a signal ended it."""

    name: str
    code: int

    def log_line(self) -> str:
        """Return the line, after a newline that ends the process's last line."""
        return f"\ne2e: {self.name} exited with {self.code}\n"


def exits_in(log: str) -> list[Exit]:
    return [Exit(name, int(code)) for name, code in _LINE.findall(log)]
