"""Execute a program that the kernel kills when its parent exits. Linux only.

    python -I -S exit_with_parent.py PARENT_PID PROGRAM ARGUMENT...

This is a separate script because `preexec_fn` is unsafe in a process that has threads.
"""

from __future__ import annotations

import ctypes
import os
import signal
import sys

PR_SET_PDEATHSIG = 1


def main(parent: int, command: list[str]) -> None:
    """Set the parent-death signal, then replace this process with `command`."""
    ctypes.CDLL(None).prctl(PR_SET_PDEATHSIG, signal.SIGKILL)
    if os.getppid() == parent:  # otherwise, the parent exited before the signal was set
        os.execvp(command[0], command)  # noqa: S606  (intentionally without a shell)


if __name__ == "__main__":
    main(int(sys.argv[1]), sys.argv[2:])
