"""The CO's records of the volumes on each node, like VolumeAttachment objects in Kubernetes."""

from __future__ import annotations

from collections.abc import Iterator
from contextlib import contextmanager


class VolumeRecords:
    """Tracks which volumes the CO manages on each node.

    A volume is recorded from the first publish attempt, whatever its result, until an unpublish
    succeeds.
    """

    def __init__(self) -> None:
        self._known: dict[str, dict[str, bool]] = {}
        self._recordings: dict[str, list[_Recording]] = {}

    def remember(self, node_id: str, volume_id: str, *, published: bool) -> None:
        """Record a publish attempt on a node or, with `published`, a successful publish."""
        known = self._known.setdefault(node_id, {})
        known[volume_id] = published or known.get(volume_id, False)
        self._record(node_id, volume_id)

    def forget(self, node_id: str, volume_id: str) -> None:
        """Remove a volume's record after a successful unpublish."""
        self._record(node_id, volume_id)
        self._known.get(node_id, {}).pop(volume_id, None)

    def on_node(self, node_id: str) -> list[str]:
        """Return the IDs of the volumes that are recorded on a node.

        Successfully published volumes come first. Each group is ordered oldest first.
        """
        known = self._known.get(node_id, {})
        return sorted(known, key=lambda volume_id: not known[volume_id])

    def nodes_with(self, volume_id: str) -> list[str]:
        return [node_id for node_id, known in self._known.items() if volume_id in known]

    @contextmanager
    def recording(self, node_id: str) -> Iterator[set[str]]:
        """Yield the IDs that count as CSI-managed for a lookup that runs inside the block.

        The set holds the volumes that are recorded when the block starts and all that the CO
        processes until it ends. An attach that completes during the lookup is therefore not
        mistaken for an out-of-band attachment (KEP-6011, "Race Condition Mitigation").
        """
        recording = _Recording()
        recordings = self._recordings.setdefault(node_id, [])
        # As the KEP requires, start recording before reading the existing records. In the opposite
        # order, a volume that another thread publishes between the two steps would be missed.
        recordings.append(recording)
        recording.volume_ids.update(self._known.get(node_id, ()))
        try:
            yield recording.volume_ids
        finally:
            recordings.remove(recording)

    def _record(self, node_id: str, volume_id: str) -> None:
        for recording in tuple(self._recordings.get(node_id, ())):
            recording.volume_ids.add(volume_id)


class _Recording:
    """The volume IDs that are collected during one lookup.

    This wrapper exists because it compares by identity. With plain sets, `list.remove` could remove
    the set of another lookup that holds the same IDs.
    """

    def __init__(self) -> None:
        self.volume_ids: set[str] = set()
