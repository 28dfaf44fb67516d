"""Option types that `explore` and `ctl chaos` share.

click shows each function's name in --help as the placeholder for the value, such as DURATION.
"""

from __future__ import annotations

import fnmatch

import click

from mockdriver.durations import ALLOWED, parse_duration
from mockdriver.explore.rpcs import RPCS
from mockdriver.validation.errors import not_allowed, unknown_name


def duration(text: str) -> float:
    seconds = parse_duration(text)
    if seconds is None:
        raise click.BadParameter(not_allowed(text, ALLOWED))
    return seconds


def pattern(text: str) -> str:
    if not fnmatch.filter(RPCS, text):
        raise click.BadParameter(unknown_name("RPC", text, RPCS))
    return text
