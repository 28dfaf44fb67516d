"""The `node` fixture for tests with real mounts."""

from __future__ import annotations

from collections.abc import Iterator
from pathlib import Path

import pytest

from tests.driver.mounts.bound_node import BoundNode, own_mounts


@pytest.fixture
def node(tmp_path: Path) -> Iterator[BoundNode]:
    """The node `i-1`, with `vol-1` and `vol-2` attached."""
    with own_mounts():
        node = BoundNode(tmp_path)
        node.attach("vol-2")
        yield node
        node.close()
