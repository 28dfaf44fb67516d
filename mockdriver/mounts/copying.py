"""Copies the data of one or more volumes for snapshots and clones, completely or not at all."""

from __future__ import annotations

from collections.abc import Mapping
from contextlib import ExitStack
from pathlib import Path

from mockdriver.mounts.ownership import store_token
from mockdriver.mounts.volume_data import VolumeData, remove
from mockdriver.request_errors import NotUsable

_ATTEMPTS = 3


def copy_all(copies: Mapping[Path, Path], tokens: Mapping[Path, str] | None = None) -> None:
    """Copy each source directory (key) to its destination (value). Raises OSError.

    Destinations that already exist are skipped. `tokens` maps each destination to the ownership
    token to store in it, which later identifies the volume or snapshot that the data belongs to.
    """
    # Sorting gives concurrent calls the same lock order.
    pending = {
        VolumeData(source): destination
        for source, destination in sorted(copies.items())
        if not destination.exists()
    }
    partial = {
        source: destination.with_name(f".{destination.name}")
        for source, destination in pending.items()
    }
    with ExitStack() as stack:
        for source, path in partial.items():
            stack.enter_context(source.quiesced())
            stack.callback(remove, path)
        _copy_consistently(partial)
        for source, destination in pending.items():
            if tokens:
                store_token(partial[source], tokens[destination])
            partial[source].rename(destination)


def _copy_consistently(copies: Mapping[VolumeData, Path]) -> None:
    """Copy several volumes as of one point in time, as CreateVolumeGroupSnapshot requires.

    Directories and block devices cannot be frozen, so the copy is repeated if any source changed
    meanwhile. Raises NotUsable if they keep changing. A single volume is copied without this check.
    """
    group = list(copies) if len(copies) > 1 else []
    for _ in range(_ATTEMPTS):
        before = [source.fingerprint() for source in group]
        for source, path in copies.items():
            source.copy_to(path)
        if before == [source.fingerprint() for source in group]:
            return
    raise NotUsable(
        "the volumes kept changing during the group snapshot, so write order cannot be guaranteed; "
        "pause the workload, or use volumes with fs_type ext4 or xfs"
    )
