"""Shell-style wildcard patterns with `*` and `?`."""

from __future__ import annotations

import re
from fnmatch import translate

_WILDCARD = re.compile(r"(?<!\\)(?:\\\\)*[*?]")
_SPECIAL = re.compile(r"\\([*?\\])|\[")


class Pattern:
    r"""A pattern in which `*` matches any string, `?` one character, and `\*` a literal asterisk.

    Matching never backtracks over a `*`, so no pattern can take exponential time.
    """

    __slots__ = ("_match", "is_exact", "text")

    def __init__(self, text: str) -> None:
        self.text = text
        self.is_exact = _WILDCARD.search(text) is None
        # fnmatch escapes `*` as `[*]`. Also escape `[`, so that an ID is never read as a character
        # class.
        escaped = _SPECIAL.sub(lambda match: f"[{match[1] or '['}]", text)
        self._match = re.compile(translate(escaped)).match

    def matches(self, text: str | None) -> bool:
        """Return whether the whole string matches. None matches only the empty pattern."""
        return self.text == "" if text is None else self._match(text) is not None
