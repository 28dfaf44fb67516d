"""Lists volumes, with the likely leaks first."""

from __future__ import annotations

from mockdriver.cloud.store import Store
from mockdriver.control.diagnostics.shown_names import Search, claim_of
from mockdriver.control.v1 import diagnostics_pb2 as pb
from mockdriver.driver.new_volumes import NAME_TAG


def search_volumes(text: str, limit: int, store: Store) -> pb.SearchVolumesResponse:
    """Return the first `limit` volumes whose ID, CSI name or claim contains `text`."""
    disks = list(filter(Search(text).finds_volume, store.disks) if text else store.disks)
    attached = set(store.attachments_of)
    disks.sort(key=lambda disk: (NAME_TAG not in disk.tags, disk.id in attached, disk.boot))
    volumes = [
        pb.VolumeSummary(
            id=disk.id,
            name=disk.tags.get(NAME_TAG, ""),
            claim=claim_of(disk),
            instances=[attachment.instance for attachment in store.attachments_of(disk.id)],
        )
        for disk in disks[:limit]
    ]
    unattached = sum(disk.id not in attached for disk in disks)
    return pb.SearchVolumesResponse(volumes=volumes, total=len(disks), unattached=unattached)
