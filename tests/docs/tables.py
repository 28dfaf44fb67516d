"""Reads the tables and inline code of a documentation page."""

from __future__ import annotations

import re
from collections.abc import Iterator

from tests.docs.blocks import prose_of

Row = list[str]


def tables(document: str) -> Iterator[tuple[str, Row]]:
    """Yield the rows of a document's tables, each with the heading above it."""
    heading = ""
    for _, line in prose_of(document):
        if line.startswith("#"):
            heading = line.lstrip("#").strip()
        elif line.startswith("|") and not re.fullmatch(r"[|\-]+", line):
            yield heading, [cell.strip() for cell in re.split(r"(?<!\\)\|", line.strip("|"))]


def codes_in(text: str) -> list[str]:
    """Return the inline code spans."""
    return re.findall(r"`([^`]+)`", text)
