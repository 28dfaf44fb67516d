"""Finds faults and call filters that name an unknown node.

This is a warning, not an error: the node may be added later, or be unknown on purpose.
"""

from __future__ import annotations

from collections.abc import Collection, Iterable, Iterator
from typing import Any

from mockdriver.faults.pattern import Pattern
from mockdriver.validation.errors import Path, Problem, unknown_name_error
from mockdriver.validation.id_fields import NODE, kind_of

NodeReference = tuple[Path, str]
"""The location of a field in a fault or call filter, and the node ID or pattern in that field."""


def node_references(selector: Any, *path: str | int) -> Iterator[NodeReference]:
    """Yield the nodes named by a fault or a call filter, given as a model or a protobuf message."""
    if selector.node_id:
        yield (*path, "node_id"), selector.node_id
    for side in ("request", "response"):
        for field, value in getattr(selector, side, {}).items():
            if value and kind_of(field) == NODE:
                yield (*path, side, field), value


def unknown_nodes(references: Iterable[NodeReference], nodes: Collection[str]) -> Iterator[Problem]:
    for path, text in references:
        if text not in nodes and not any(map(Pattern(text).matches, nodes)):
            yield path, unknown_name_error("node", text, nodes)
