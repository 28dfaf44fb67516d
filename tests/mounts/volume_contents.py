"""Mounts, fills and copies volumes on a node with real mounts."""

from __future__ import annotations

from pathlib import Path
from typing import Any

import pytest

from tests.driver.small_driver import assert_ok
from tests.mounts.bound_node import BoundNode, capability_for

every_kind = pytest.mark.parametrize("kind", ["directory", "ext4", "xfs", "block"])


def mount_volume(node: BoundNode, kind: str, volume: str = "vol-1") -> Path:
    """Stage and publish a volume, and return a path to write to."""
    target = node.pods / volume
    assert_ok(node.stage(volume, volume_capability=capability_for(kind)))
    assert_ok(node.publish(volume, target, volume_capability=capability_for(kind)))
    return target if kind == "block" else target / "file"


def call_ok(node: BoundNode, rpc: str, **fields: Any) -> Any:
    return assert_ok(node.driver.call_with_fields(rpc, **fields))


def snapshot(node: BoundNode, name: str, volume: str = "vol-1") -> str:
    created = call_ok(node, "CreateSnapshot", name=name, source_volume_id=volume).snapshot
    return str(created.snapshot_id)


def publish_copy(node: BoundNode, kind: str, **source: Any) -> Path:
    """Create a volume from a content source, publish it, and return a path to read from."""
    response = node.driver.create(
        f"of-{source}", volume_capabilities=[capability_for(kind)], volume_content_source=source
    )
    volume = str(assert_ok(response).volume.volume_id)
    assert_ok(node.driver.publish(volume))
    return mount_volume(node, kind, volume)
