"""The Go example in docs/fixtures.md passes its tests."""

from __future__ import annotations

import subprocess
import sys
from pathlib import Path

import pytest

from tests.go.go_client import EXAMPLE
from tests.serving import environment
from tools.go_toolchain import FAST_BUILD_FLAGS, go, go_environment

pytestmark = [pytest.mark.go, pytest.mark.slow]


def test_go_example_passes() -> None:
    program = go()
    mockdriver = Path(sys.executable).parent / "mockdriver"

    result = subprocess.run(
        # -count=1 disables Go's test cache, which does not know that mockdriver has changed.
        [program, "test", FAST_BUILD_FLAGS, "-vet=off", "-count=1", "-v", "./..."],
        cwd=EXAMPLE,
        env={**environment(), **go_environment(), "MOCKDRIVER": str(mockdriver)},
        capture_output=True,
        text=True,
        check=False,
    )

    assert result.returncode == 0, result.stdout + result.stderr
    assert result.stdout.count("--- PASS: Test") == 4
