"""Selects which matching calls trigger a fault: by position (`first 2`) or by probability."""

from __future__ import annotations

import re
from functools import lru_cache
from hashlib import sha256
from sys import maxsize

ALLOWED = 'call numbers such as "3", "3-5", "first 2", "from 3" or "every 2"'

_N = "[1-9][0-9]{0,17}"
PATTERN = rf"^\s*({_N}( *- *{_N})?|(first|from|every) +{_N})\s*$"
"""The syntax of a fault's `calls` field. The JSON Schema uses it too."""


@lru_cache(maxsize=100)
def parse(text: str) -> range | None:
    """Return the 1-based call numbers that `text` selects, or None if it is invalid."""
    if re.fullmatch(PATTERN, text) is None:
        return None
    first, *others = map(int, re.findall("[0-9]+", text))
    by_keyword = {
        "first": range(1, first + 1),
        "from": range(first, maxsize),
        "every": range(first, maxsize, first),
    }
    numbers = range(first, (others or [first])[0] + 1)
    return by_keyword.get(text.split(maxsplit=1)[0], numbers) or None


def draw(seed: int, number: int, purpose: str = "") -> float:
    """Return a deterministic pseudorandom value in [0, 1) for the `number`-th call.

    It depends only on the arguments, so other calls and faults cannot affect it. Draws for
    different purposes are independent.
    """
    return int.from_bytes(sha256(f"{seed}:{number}{purpose}".encode()).digest()[:8]) / 2**64
