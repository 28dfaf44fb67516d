"""Finds the documentation pages and parses their fenced code blocks."""

from __future__ import annotations

import re
from collections.abc import Mapping
from dataclasses import dataclass, field
from functools import cache
from pathlib import Path

ROOT = Path(__file__).resolve().parent.parent.parent
RULE_EXAMPLES = "tests/docs/rule_examples.md"

_FENCE = re.compile(r"(?P<indent> *)(?P<ticks>`{3,}|~{3,}) *(?P<info>[^`]*)")


@dataclass(frozen=True)
class Block:
    """A fenced code block. `line` is the one-based line number of its opening fence.

    The first word after the fence is the language. The others are attributes, in the form
    `name=value` or `name`. The rendered page shows neither the language nor the attributes.
    """

    document: str
    line: int
    language: str
    attributes: Mapping[str, str] = field(default_factory=dict)
    lines: tuple[str, ...] = ()

    def __str__(self) -> str:
        return f"{self.document}:{self.line}"

    @property
    def text(self) -> str:
        """The content of the block."""
        return "".join(f"{line}\n" for line in self.lines)


class UnclosedFence(ValueError):
    """A code block has no closing fence."""


def documents() -> list[str]:
    """Return the paths of all Markdown pages, relative to the project root."""
    patterns = "*.md", "docs/**/*.md", "e2e/**/*.md", "examples/*/README.md", RULE_EXAMPLES
    found = [path for pattern in patterns for path in ROOT.glob(pattern)]
    return sorted(str(path.relative_to(ROOT)) for path in found)


@cache
def text_of(document: str) -> str:
    return (ROOT / document).read_text(encoding="utf-8")


def blocks_of(document: str) -> list[Block]:
    return parse(text_of(document), document)


def all_blocks() -> list[Block]:
    return [block for document in documents() for block in blocks_of(document)]


def prose_of(document: str) -> list[tuple[int, str]]:
    """Return a page's numbered lines. Lines inside code blocks are replaced by empty strings."""
    inside = {
        number
        for block in blocks_of(document)
        for number in range(block.line, block.line + len(block.lines) + 2)
    }
    lines = enumerate(text_of(document).splitlines(), start=1)
    return [(number, "" if number in inside else line) for number, line in lines]


def parse(text: str, document: str) -> list[Block]:
    """Return the code blocks in Markdown text. Raises UnclosedFence."""
    blocks = []
    lines = enumerate(text.splitlines(), start=1)
    for number, line in lines:
        opening = _FENCE.fullmatch(line)
        if opening is None:
            continue
        indent, ticks = len(opening["indent"]), opening["ticks"]
        content = []
        for _, inner in lines:
            if re.fullmatch(rf" *{ticks[0]}{{{len(ticks)},}} *", inner):
                break
            content.append(inner[min(indent, len(inner) - len(inner.lstrip(" "))) :])
        else:
            raise UnclosedFence(f"{document}:{number}: this block has no end")
        words = opening["info"].split() or [""]
        attributes = dict(word.partition("=")[::2] for word in words[1:])
        blocks.append(Block(document, number, words[0], attributes, tuple(content)))
    return blocks
