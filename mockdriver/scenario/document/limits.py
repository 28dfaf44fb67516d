"""Size limits of a scenario document."""

import re

from mockdriver.validation.errors import InvalidInput

MAX_BYTES = 32 * 1024 * 1024
MAX_VALUES = 2_000_000
"""The limit on the total number of keys, scalars and collections. A YAML alias counts as all the
values that it expands to."""
MAX_DEPTH = 40

_BLOCK_SCALAR = r"[|>][-+0-9]{0,2}\s*?\n( ++).*(?:\n\1.*|\n *+\r?$)*+"
_STRING_OR_COMMENT = re.compile(
    rf"""#.*|"(?:[^"\\\n]++|\\.?)*+"?|'[^'\n]*+'?|{_BLOCK_SCALAR}""", re.MULTILINE
)
_NO_ENTRY = re.compile(r"[\[{,](?=\s*+(?:[]}]|\Z))|[\[{](?<=[^\s\[{,:].)")
"""A bracket or comma that no entry follows, as in `[]` and `[a,]`, or one inside a word."""


def check_text(text: str) -> None:
    """Raise InvalidInput for text that is clearly too large, without parsing it."""
    check_size(size=len(text))
    if _estimate_values(text) > MAX_VALUES:
        check_size(values=_estimate_values(_NO_ENTRY.sub("", _STRING_OR_COMMENT.sub('"', text))))


def _estimate_values(text: str) -> int:
    """Estimate the minimum number of values from the punctuation that introduces them.

    Each key has a value, and a list marker, an opening bracket and a comma each start an entry.
    """
    keys = max(text.count(": ") + text.count(":\n"), text.count('":'))
    flow_entries = text.count(",") + text.count("[") + text.count("{")
    return keys + max(keys, flow_entries) + text.count("- ")


def check_size(*, values: int = 0, size: int = 0, depth: int = 0) -> None:
    """Raise InvalidInput if a document exceeds a limit."""
    if values > MAX_VALUES:
        raise InvalidInput((), f"the document exceeds the limit of {MAX_VALUES:,} keys and values")
    if size > MAX_BYTES:
        raise InvalidInput((), f"the document exceeds the limit of {MAX_BYTES // 2**20} MiB")
    if depth > MAX_DEPTH:
        raise InvalidInput((), f"the document exceeds the limit of {MAX_DEPTH} nesting levels")
