"""Finds the parts of a control request that select CSI calls: faults and call filters."""

from __future__ import annotations

import logging
from collections.abc import Iterator
from typing import Any

from mockdriver.cloud import Cloud
from mockdriver.faults.node_references import node_references, unknown_nodes
from mockdriver.validation.errors import Path, format_path

_log = logging.getLogger(__name__)

_WARNING_RPCS = ("CreateFault", "UpdateFault", "ExpectCalls", "CountCalls", "WaitForCalls")
"""ListCalls and WatchCalls are excluded because the dashboard sends them while the user types."""


def selectors(request: Any) -> Iterator[tuple[Path, Any]]:
    for name in ("fault", "filter"):
        if hasattr(request, name):
            yield (name,), getattr(request, name)
    for index, item in enumerate(getattr(request, "in_this_order", ())):
        yield ("in_this_order", index), item


def warn_of_unknown_nodes(rpc: str, request: Any, cloud: Cloud) -> None:
    """Log a warning if a fault or an expectation names a node that does not exist."""
    if rpc not in _WARNING_RPCS:
        return
    references = [
        item for path, part in selectors(request) for item in node_references(part, *path)
    ]
    if not references:
        return
    if cloud.inspect(lambda store: any(id not in store.instances for _, id in references)):
        nodes = cloud.inspect(lambda store: [instance.id for instance in store.instances])
        for path, problem in unknown_nodes(references, nodes):
            _log.warning("%s: %s: %s", rpc, format_path(path), problem)
