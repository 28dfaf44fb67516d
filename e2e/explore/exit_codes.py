"""The exit codes of `python -m e2e.explore`, and its last lines."""

# ruff: noqa: T201 - part of a command-line program

from __future__ import annotations

from collections.abc import Iterator, Mapping

FOUND = 1
CANNOT_EXPLORE = 2
DIFFERENT = 3
INTERRUPTED = 130


def summarize(codes: Mapping[str, int]) -> int:
    """Print which explorations failed, given their exit codes, and return this program's."""
    print(*summary_lines(codes), sep="\n")
    if any(code not in (0, FOUND) for code in codes.values()):
        return CANNOT_EXPLORE
    return FOUND if FOUND in codes.values() else 0


def summary_lines(codes: Mapping[str, int]) -> Iterator[str]:
    found = [name for name, code in codes.items() if code == FOUND]
    unexplored = [name for name, code in codes.items() if code not in (0, FOUND)]
    yield ""
    if found:
        yield f"New findings in: {', '.join(found)}"
    if unexplored:
        yield f"Could not explore: {', '.join(unexplored)}"
    if not found and not unexplored:
        yield "No new findings"
