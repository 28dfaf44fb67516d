"""``mockdriver ctl``: inspects and controls a running server through its control API.

Each command in `commands` is a shortcut for an RPC, and `ctl call` reaches all of them. `framework`
defines the command group, `requests` parses the arguments and `views` prints the responses.
"""

from mockdriver.cli.ctl import commands, chaos  # noqa: F401, I001 - registers them in this order
from mockdriver.cli.ctl.framework import ctl

__all__ = ["ctl"]
