"""Build the `make explore` command that reproduces a finding.

The command that `mockdriver explore` would print names a cluster that no longer exists.
"""

from __future__ import annotations

import os
import shlex
from collections.abc import Iterator, Sequence

from cluster.programs import (
    ATTACHER_VARIABLE,
    GATE_VARIABLE,
    KUBERNETES_VARIABLE,
    PROGRAMS_VARIABLE,
)
from e2e.explore.run.patience import PATIENCE_VARIABLE

_VARIABLES = (
    KUBERNETES_VARIABLE,
    PROGRAMS_VARIABLE,
    ATTACHER_VARIABLE,
    GATE_VARIABLE,
    PATIENCE_VARIABLE,
)
_SELECTING_OPTIONS = ("--only", "--max-runs", "--rpc", "--kind", "--write-known")
"""The options that select the runs, which the finding's --only replaces, or that record them."""


def reproduce_option(arguments: Sequence[str], options: Sequence[str]) -> str:
    """Return the --reproduce-as option for `make explore ARGS='ARGUMENTS -- OPTIONS'`."""
    words = shlex.join([*arguments, "--", *_without_selection(options)])
    # make expands dollar signs in ARGS, and then a shell splits it into words.
    value = shlex.quote(f"{words} {{}}".replace("$", "$$"))
    variables = [
        f"{name}={shlex.quote(os.environ[name])} " for name in _VARIABLES if os.environ.get(name)
    ]
    return f"--reproduce-as={''.join(variables)}make explore ARGS={value}"


def _without_selection(options: Sequence[str]) -> Iterator[str]:
    words = iter(options)
    for word in words:
        if word in _SELECTING_OPTIONS:
            next(words, None)
        elif word.partition("=")[0] not in _SELECTING_OPTIONS:
            yield word
