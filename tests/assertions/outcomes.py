"""Classifies a `ctl` assertion as "passes", "warns" (passes with a warning) or "fails"."""

import shlex

from tests.cli.ctl.runner import ctl


def outcome(endpoint, command):
    result = ctl("--endpoint", str(endpoint), *shlex.split(command))
    assert result.exit_code in (0, 1, 4), result.stderr
    return "fails" if result.exit_code else "warns" if "warning: " in result.stderr else "passes"


def assert_outcomes(endpoint, expected):
    """Run each command in `expected`, which maps commands to their outcomes."""
    assert {command: outcome(endpoint, command) for command in expected} == expected
