"""The exit codes of `python -m e2e.explore`, and its last lines."""

# ruff: noqa: T201 - part of a command-line program

from __future__ import annotations

from collections.abc import Mapping

FOUND = 1
CANNOT_EXPLORE = 2
DIFFERENT = 3
INTERRUPTED = 130


def summarize(codes: Mapping[str, int]) -> int:
    """Print which explorations failed, given their exit codes, and return this program's."""
    found = [name for name, code in codes.items() if code == FOUND]
    unexplored = [name for name, code in codes.items() if code not in (0, FOUND)]
    print()
    if found:
        print(f"New findings in: {', '.join(found)}")
    if unexplored:
        print(f"Could not explore: {', '.join(unexplored)}")
    if not found and not unexplored:
        print("No new findings")
    return CANNOT_EXPLORE if unexplored else FOUND if found else 0
