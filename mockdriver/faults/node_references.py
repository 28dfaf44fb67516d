"""Finds faults and call filters that name an unknown node.

This is not an error: the node may be added later, or be unknown on purpose.
"""

from __future__ import annotations

from collections.abc import Iterator
from typing import Any

from mockdriver.validation.errors import NOTICE, WARNING, Path, Severity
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


def unknown_name_severity(path: Path) -> Severity:
    """Return the severity of an unknown name at `path`, in a scenario or in a request.

    A filter with that name selects nothing. A fault may be waiting for a node that is added later,
    and gets its own warning if it never fires.
    """
    return NOTICE if {"fault", "faults"} & set(path) else WARNING
