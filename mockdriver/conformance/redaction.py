"""Formats text from the driver for the report, without the secrets that it may echo."""

from __future__ import annotations

import json
import math
from base64 import b64encode, urlsafe_b64encode
from collections.abc import Collection, Iterable, Iterator, Mapping
from itertools import groupby, islice
from urllib.parse import quote, quote_plus

from google.protobuf.text_encoding import CEscape

from mockdriver.message_text import printable

_FRAGMENT_CHARACTERS = 6
"""Any run of this many characters from a secret is hidden, even without the rest of the secret.

A driver may truncate a secret, or wrap it across lines, when it echoes it.
"""

_SHOWN_CHARACTERS = 300
_SHOWN_ITEMS = 8


def _base64_parts(data: bytes) -> Iterator[str]:
    """Yield the characters that encode `data` inside a longer text, such as `user:password`.

    Base64 encodes three bytes at a time, so they depend on the offset of `data` modulo three. The
    characters that also depend on a neighboring byte are left out.
    """
    for offset in range(3):
        start, end = math.ceil(offset * 8 / 6), (offset + len(data)) * 8 // 6
        for encode in (b64encode, urlsafe_b64encode):
            yield encode(bytes(offset) + data)[start:end].decode()


def _encodings(secret: str) -> set[str]:
    data = secret.encode()
    return {
        secret,
        *secret.split(),
        repr(secret)[1:-1],
        json.dumps(secret)[1:-1],
        CEscape(data, as_utf8=False),
        quote(secret, safe=""),
        quote_plus(secret),
        b64encode(data).decode(),
        *_base64_parts(data),
        data.hex(),
    } - {""}


class Redactor:
    def __init__(self, secrets: Iterable[str]) -> None:
        self._fragments = {
            text[start : start + _FRAGMENT_CHARACTERS]
            for secret in secrets
            for text in _encodings(secret)
            for start in range(max(1, len(text) - _FRAGMENT_CHARACTERS + 1))
        }

    def redact(self, text: str) -> str:
        """Return `text` on one line, truncated, with each secret replaced by `***`."""
        shown = text[:_SHOWN_CHARACTERS]
        hidden: set[int] = set()
        for start in range(len(shown)):
            for end in range(start + 1, start + _FRAGMENT_CHARACTERS + 1):
                if text[start:end] in self._fragments:
                    hidden.update(range(start, end))
        runs = groupby(range(len(shown)), hidden.__contains__)
        parts = ("***" if secret else "".join(shown[i] for i in run) for secret, run in runs)
        return printable("".join(parts)) + ("" if shown == text else "…")

    def text(self, text: str) -> str:
        return f'"{self.redact(text)}"'

    def items(self, items: Collection[str]) -> str:
        shown = [self.text(item) for item in islice(sorted(items), _SHOWN_ITEMS)]
        if len(items) > _SHOWN_ITEMS:
            shown.append(f"and {len(items) - _SHOWN_ITEMS} more")
        return f"[{', '.join(shown)}]"

    def segments(self, segments: Mapping[str, str]) -> str:
        return self.items([f"{key}={value}" for key, value in segments.items()])
