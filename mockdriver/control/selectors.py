"""Finds the parts of a control request that select CSI calls: faults and call filters."""

from __future__ import annotations

from collections.abc import Iterator
from typing import Any

from mockdriver.validation.errors import Path


def selectors(request: Any) -> Iterator[tuple[Path, Any]]:
    for name in ("fault", "filter"):
        if hasattr(request, name):
            yield (name,), getattr(request, name)
    for index, item in enumerate(getattr(request, "in_this_order", ())):
        yield ("in_this_order", index), item
