"""Spellings: `size_gib`, `sizeGiB` and `size-gib` are one key, and `aws` and `AWS` one keyword.

This applies to words that the format defines, never to user data such as IDs and tag names.
"""

from __future__ import annotations

from collections.abc import Collection, Iterable, Mapping
from typing import Any

from mockdriver.message_text import quoted
from mockdriver.validation.errors import InvalidInput

EXTENSION_PREFIX = "x-"
"""Keys with this prefix are ignored. They typically hold YAML anchors."""


def fold(key: str) -> str:
    """Return a key's "folded" form, which all its spellings share: lowercase, no `_` or `-`."""
    return key.replace("_", "").replace("-", "").lower()


def by_fold(names: Iterable[str]) -> dict[str, str]:
    return {fold(name): name for name in names}


def keyword(text: str, names: Collection[str]) -> str:
    """Return the only name that equals `text` apart from letter case, or else `text` itself."""
    if text in names:
        return text
    matches = [name for name in names if name.lower() == text.lower()]
    return matches[0] if len(matches) == 1 else text


def respell(data: Mapping[str, Any], names: Mapping[str, str]) -> dict[str, Any]:
    """Return `data` with canonical keys and without `x-` keys. Unknown keys are kept.

    `names` maps folded spellings to canonical names. Raises InvalidInput for two spellings of
    one key.
    """
    result = {}
    for key, value in data.items():
        name = names.get(fold(key), key)
        if name in result:
            raise InvalidInput((key,), f"{quoted(name)} is already set under another spelling")
        if not key.startswith(EXTENSION_PREFIX):
            result[name] = value
    return result
