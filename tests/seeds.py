"""Scales randomized tests: `make check` runs a sample, and `make test` runs every case."""

import os

QUICK = os.environ.get("QUICK_TESTS") == "1"


def seeds(count: int) -> range:
    """Return the seeds of a seeded test: `count` of them, or three in `make check`."""
    return range(min(count, 3) if QUICK else count)


def examples(count: int) -> int:
    """Return Hypothesis' `max_examples`: `count`, or at most 20 in `make check`."""
    return min(count, 20) if QUICK else count
