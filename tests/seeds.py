"""Scales randomized tests, so that `make check` and `make test` run a sample."""

import os

import pytest

QUICK = os.environ.get("QUICK_TESTS") == "1"

_SAMPLED_SEEDS = 3


class ExtendedSeed(int):
    """A seed after the first three. A test with such a parameter runs in `make test-extended`."""


def seeds(count: int) -> list[int]:
    """Return the seeds of a seeded test: `count` of them, or three in `make check`."""
    sample = range(min(count, _SAMPLED_SEEDS))
    others = () if QUICK else map(ExtendedSeed, range(_SAMPLED_SEEDS, count))
    return [*sample, *others]


def seed_batches(count: int, sample: int = 0) -> list[object]:
    """Return the seeds as two parameters, for a test that loops over many cheap seeds."""
    sample = sample or max(count // 10, _SAMPLED_SEEDS)
    return [
        pytest.param(range(sample), id="first seeds"),
        pytest.param(range(sample, count), id="other seeds", marks=pytest.mark.extended),
    ]


def examples(count: int) -> int:
    """Return Hypothesis' `max_examples`: `count`, or at most 20 in `make check`."""
    return min(count, 20) if QUICK else count
