"""Which of the calls that match a fault acts on: by number, as in `first 2`, or by chance."""

from __future__ import annotations

import re
from functools import lru_cache
from hashlib import sha256
from sys import maxsize

ALLOWED = 'call numbers such as "3", "3-5", "first 2", "from 3" or "every 2"'

_N = "[1-9][0-9]{0,17}"
PATTERN = rf"^\s*({_N}( *- *{_N})?|(first|from|every) +{_N})\s*$"
"""What it looks like, for JSON Schema too."""


@lru_cache(maxsize=100)
def parse(text: str) -> range | None:
    """Return the numbers that a text means, from 1; None if it is none that is allowed."""
    if re.fullmatch(PATTERN, text) is None:
        return None
    first, *others = map(int, re.findall("[0-9]+", text))
    meant = {
        "first": range(1, first + 1),
        "from": range(first, maxsize),
        "every": range(first, maxsize, first),
    }
    numbers = range(first, (others or [first])[0] + 1)
    return meant.get(text.split(maxsplit=1)[0], numbers) or None


def draw(seed: int, number: int) -> float:
    """Return the chance of the `number`-th call, from 0 to 1: the same for the same seed, always.

    It is made of the two numbers alone, so that no other call and no other fault can change it.
    """
    return int.from_bytes(sha256(f"{seed}:{number}".encode()).digest()[:8]) / 2**64
