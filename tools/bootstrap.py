"""Paths and environment variables that let the tools run on a machine with nothing set up.

Standard library only.
"""

from __future__ import annotations

import os
from pathlib import Path

ROOT = Path(__file__).resolve().parent.parent
# Downloads and built programs; git-ignored, and safe to delete.
CACHE = Path(os.environ.get("MOCKDRIVER_CACHE") or ROOT / ".cache").resolve()


def environment() -> dict[str, str]:
    """Return the environment for pip and Go, with a writable HOME and pip's prompts disabled.

    pip and Go keep their caches in HOME. If it is unset, empty, missing or read-only, a directory
    in CACHE replaces it.
    """
    variables = dict(os.environ)
    home = variables.get("HOME")
    if not home or not os.access(home, os.W_OK | os.X_OK):
        fallback = CACHE / "home"
        fallback.mkdir(parents=True, exist_ok=True)
        variables["HOME"] = str(fallback)
    variables["PIP_DISABLE_PIP_VERSION_CHECK"] = "1"
    variables["PIP_NO_INPUT"] = "1"
    variables["PIP_ROOT_USER_ACTION"] = "ignore"
    return variables
