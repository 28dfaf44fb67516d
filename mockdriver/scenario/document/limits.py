"""Size limits of a scenario document."""

import re

from mockdriver.validation.errors import InvalidInput

MAX_BYTES = 32 * 1024 * 1024
MAX_VALUES = 2_000_000
"""The limit on the total number of keys, scalars and collections. A YAML alias counts as all the
values that it expands to."""
MAX_DEPTH = 40

_COMMENT = r"\#.*"
_DOUBLE_QUOTED = r'"(?:[^"\\\n]++|\\.?)*+"?'
_SINGLE_QUOTED = r"'[^'\n]*+'?"
_BLOCK_SCALAR = r"""
    [|>][-+0-9]{0,2}\s*?\n      # the header, such as `|-`
    ([ ]++).*                   # the first line, which sets the indentation
    (?:\n\1.*|\n[ ]*+\r?$)*+    # further lines that are indented as far, or blank
"""
_STRING_OR_COMMENT = re.compile(
    f"{_COMMENT}|{_DOUBLE_QUOTED}|{_SINGLE_QUOTED}|{_BLOCK_SCALAR}", re.MULTILINE | re.VERBOSE
)
_NO_ENTRY = re.compile(r"[\[{,](?=\s*+(?:[]}]|\Z))|[\[{](?<=[^\s\[{,:].)")
"""A bracket or comma that no entry follows, as in `[]` and `[a,]`, or one inside a word."""


def check_text(text: str) -> None:
    """Raise InvalidInput for text that is clearly too large.

    The reader enforces the exact limits, but takes seconds to reach them.
    """
    check_size(size=len(text))
    if _estimate_values(text) <= MAX_VALUES:
        return
    # The estimate may be too high, because it includes punctuation that introduces no value.
    # Removing that is slower, so it is done only now.
    without_strings = _STRING_OR_COMMENT.sub('"', text)
    structure = _NO_ENTRY.sub("", without_strings)
    check_size(values=_estimate_values(structure))


def _estimate_values(text: str) -> int:
    """Estimate the minimum number of keys and values from the punctuation that introduces them."""
    yaml_keys = text.count(": ") + text.count(":\n")
    json_keys = text.count('":')
    keys = max(yaml_keys, json_keys)  # `"a": 1` is in both counts.
    flow_entries = text.count(",") + text.count("[") + text.count("{")
    values = max(keys, flow_entries)  # The value in `{a: 1}` follows a key and is a flow entry.
    block_list_items = text.count("- ")
    return keys + values + block_list_items


def check_size(*, values: int = 0, size: int = 0, depth: int = 0) -> None:
    """Raise InvalidInput if a document exceeds a limit."""
    if values > MAX_VALUES:
        raise InvalidInput((), f"the document exceeds the limit of {MAX_VALUES:,} keys and values")
    if size > MAX_BYTES:
        raise InvalidInput((), f"the document exceeds the limit of {MAX_BYTES // 2**20} MiB")
    if depth > MAX_DEPTH:
        raise InvalidInput((), f"the document exceeds the limit of {MAX_DEPTH} nesting levels")
