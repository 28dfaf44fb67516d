"""``mockdriver ctl``: inspects and controls a running server through its control API.

Each command in `commands` is a shortcut for an RPC, and `ctl call` reaches all of them. `framework`
defines the command group, `requests` parses the arguments and `views` prints the responses.
"""

from mockdriver.cli.ctl import commands  # noqa: F401 - registers the commands
from mockdriver.cli.ctl.framework import ctl

__all__ = ["ctl"]
