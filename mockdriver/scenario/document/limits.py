"""Size limits of a scenario document."""

import re

from mockdriver.validation.errors import InvalidInput

MAX_BYTES = 32 * 1024 * 1024
MAX_VALUES = 2_000_000
"""The limit on the total number of keys, scalars and collections. A YAML alias counts as all the
values that it expands to."""
MAX_DEPTH = 40

_STRING_OR_COMMENT = re.compile(r"""#.*|"(?:[^"\\\n]++|\\.?)*+"?|'[^'\n]*+'?""")


def check_text(text: str) -> None:
    """Raise InvalidInput for text that is clearly too large, without parsing it."""
    check_size(size=len(text))
    if _estimate_values(text) > MAX_VALUES:
        check_size(values=_estimate_values(_STRING_OR_COMMENT.sub('"', text)))


def _estimate_values(text: str) -> int:
    """Estimate the minimum number of values, counting each key, comma and list marker as one."""
    keys = max(text.count(": ") + text.count(":\n"), text.count('":'))
    return keys + max(keys, text.count(","), text.count("- "))


def check_size(*, values: int = 0, size: int = 0, depth: int = 0) -> None:
    """Raise InvalidInput if a document exceeds a limit."""
    if values > MAX_VALUES:
        raise InvalidInput((), f"the document exceeds the limit of {MAX_VALUES:,} keys and values")
    if size > MAX_BYTES:
        raise InvalidInput((), f"the document exceeds the limit of {MAX_BYTES // 2**20} MiB")
    if depth > MAX_DEPTH:
        raise InvalidInput((), f"the document exceeds the limit of {MAX_DEPTH} nesting levels")
