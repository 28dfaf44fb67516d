"""The `node` fixture for tests with real mounts."""

from __future__ import annotations

from collections.abc import Iterator
from pathlib import Path

import pytest

from tests.mounts.bound_node import BoundNode, private_mount_namespace


@pytest.fixture
def node(tmp_path: Path) -> Iterator[BoundNode]:
    """The node `i-1`, with `vol-1` and `vol-2` attached."""
    with private_mount_namespace():
        node = BoundNode(tmp_path)
        node.attach("vol-2")
        yield node
        node.close()
