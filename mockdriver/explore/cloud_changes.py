"""Changes to the cloud that make the driver's own responses demanding.

An injected RESOURCE_EXHAUSTED does not expose a blind retry, because that retry succeeds. A node
that really is full does. Each change is undone when its `with` block exits.
"""

from __future__ import annotations

from collections.abc import Iterator
from contextlib import ExitStack, contextmanager, suppress

from mockdriver.client import ControlClient, ControlError

MAX_FILLED_SLOTS = 1_000

SNAPSHOT_TRANSITION = "after 2 reads"
"""Counting reads instead of time gives the same result on a busy machine."""


@contextmanager
def filled_node(control: ControlClient, node_id: str, disk_prefix: str) -> Iterator[bool]:
    """Take a node's free slots with out-of-band disks. Yield whether the node is now full."""

    def remove(disk: str) -> None:
        with suppress(ControlError):  # The disk may not exist, or the server may be gone.
            control.cloud.RemoveDisk(id=disk, force=True)

    with ExitStack() as undo:
        try:
            instance = control.cloud.GetInstance(id=node_id)
            free = instance.slots - instance.slot_users
            is_full = instance.HasField("slots") and free <= MAX_FILLED_SLOTS
            for number in range(free if is_full else 0):
                disk = f"{disk_prefix}-{number + 1}"
                undo.callback(remove, disk)
                control.cloud.Attach(instance=node_id, disk=disk, immediately=True)
        except ControlError as error:
            if not error.error:
                raise
            is_full = error.error == "SlotsExhausted"
        yield is_full


@contextmanager
def slow_snapshots(control: ControlClient) -> Iterator[None]:
    """Make new snapshots become ready only after the CO has polled them."""
    earlier = control.cloud.GetTransitions().snapshot
    control.cloud.SetTransitions(snapshot=SNAPSHOT_TRANSITION)
    try:
        yield
    finally:
        with suppress(ControlError):  # The server may be gone.
            control.cloud.SetTransitions(snapshot=earlier)
