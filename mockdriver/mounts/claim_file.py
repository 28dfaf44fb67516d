"""The file that marks a volumes directory.

A running process locks it. Its content names the directory's owner, normally the path of a state
file (see mockdriver/state/ownership/volume_claim.py).
"""

from __future__ import annotations

import fcntl
from pathlib import Path

NAME = ".mockdriver"


def is_claimed(directory: Path) -> bool:
    """Return whether a running server on this kernel has claimed the directory."""
    try:
        with (directory / NAME).open("rb") as claim:
            fcntl.flock(claim, fcntl.LOCK_SH | fcntl.LOCK_NB)
    except OSError as error:
        return isinstance(error, BlockingIOError)
    return False
