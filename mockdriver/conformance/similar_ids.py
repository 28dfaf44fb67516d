"""Invents node IDs that probably do not exist, in a format that the driver probably accepts."""

from __future__ import annotations

import re
from itertools import zip_longest
from string import ascii_lowercase, ascii_uppercase, digits

from mockdriver.conformance.settings import MAX_NODE_ID_BYTES

_ALPHABETS = (
    digits,
    ascii_lowercase[:6],
    ascii_lowercase[6:],
    ascii_uppercase[:6],
    ascii_uppercase[6:],
)
"""A character is replaced by another from its alphabet, so a hex digit stays a hex digit."""

_MAX_WORDS = 6
_SUFFIX = "99999999"
_MIN_DISTANCE = 6


def similar_ids(node_id: str) -> list[str]:
    """Return variations of `node_id`, starting with the one most likely to be well-formed.

    Most of them change one word and keep its length. For example, `zones/a/instances/vm-1234`
    becomes `zones/a/instances/vm-1789`.
    """

    def rank(word: re.Match[str]) -> tuple[bool, bool, int]:
        # Earlier path segments often name a project or a zone, which must exist.
        return word.start() > node_id.rfind("/"), not word[0].isalpha(), len(word[0])

    words = sorted(re.finditer(r"[0-9a-zA-Z]+", node_id), key=rank, reverse=True)
    ids = []
    for word in words[:_MAX_WORDS]:
        # Prefer digits, because letters may be a fixed prefix. Keep the first character, so that a
        # number stays in range.
        positions = [i for i in range(*word.span()) if node_id[i].isdigit() or word[0].isalpha()]
        tail = positions[1:][-8:] or positions
        ids += [_shift(node_id, tail, 5), _shift(node_id, tail[-1:], 7)]
    stem = node_id.encode()[: MAX_NODE_ID_BYTES - len(_SUFFIX)].decode(errors="ignore")
    ids.insert(2, stem + _SUFFIX)
    return [id for id in ids if id != node_id]


def may_be_neighbor(node_id: str, other: str) -> bool:
    """Return whether `other` is so close to `node_id` that it may exist, as node-6 is to node-1."""
    differences = [ours != theirs for ours, theirs in zip_longest(node_id, other)]
    return differences.count(True) < _MIN_DISTANCE


def _shift(text: str, positions: list[int], steps: int) -> str:
    characters = list(text)
    for position in positions:
        alphabet = next(item for item in _ALPHABETS if text[position] in item)
        characters[position] = alphabet[(alphabet.index(text[position]) + steps) % len(alphabet)]
    return "".join(characters)
