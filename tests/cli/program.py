"""Runs the program in a new interpreter."""

from __future__ import annotations

import subprocess

from tests.serving import environment


def run(*command: str) -> subprocess.CompletedProcess[str]:
    return subprocess.run(
        command, capture_output=True, text=True, env=environment(), check=False, timeout=60
    )
