"""Stops a server in bind mode from using or deleting volume data that it does not own.

The server marks each volume directory with a token, and records that token in the OwnershipLedger.
A directory that holds data but lacks the recorded token is "foreign".
See mockdriver/mounts/ownership.py.
"""

from __future__ import annotations

import logging
from collections.abc import Collection, Iterable, Mapping
from contextlib import suppress
from pathlib import Path

from csi_spec import csi_pb2
from mockdriver.mounts import ownership
from mockdriver.mounts.bind_targets import BindTargets
from mockdriver.mounts.contents import Contents
from mockdriver.mounts.targets import Identity, Target
from mockdriver.mounts.volume_mounts import reporting_errors
from mockdriver.mounts.volumes_directory import VolumesDirectory
from mockdriver.runtime import Runtime
from mockdriver.state.ownership.ledger import SERVER, OwnershipLedger

_log = logging.getLogger("mockdriver")


class OwnedVolumes(Contents):
    """The server's volumes directory, which agents with --shared-volumes also mount."""

    def __init__(
        self, runtime: Runtime, directory: VolumesDirectory, ledger: OwnershipLedger
    ) -> None:
        self.directory = directory
        self.ledger = ledger
        self._removing = runtime.lock()
        self._logged: dict[str, ownership.Kept] = {}

    def acquire(self, id: str) -> str:
        """Prepare a volume's directory for use, and return its ownership token.

        Raises DriverError.
        """
        with reporting_errors(id):
            self.remove_if_deleted(id)
            token = self.ledger.claim(SERVER, id)
            ownership.acquire(self.directory.path_of(id), id, token)
        return token

    def require_not_foreign(self, id: str) -> None:
        with reporting_errors(id):
            token = self.ledger.token(SERVER, id)
            ownership.require_not_foreign(self.directory.path_of(id), id, token)

    def check(
        self, capabilities: Iterable[csi_pb2.VolumeCapability], id: str | None = None
    ) -> None:
        self.directory.check(capabilities, None if id is None or self._is_foreign(id) else id)

    def tracks_blocks(self, id: str) -> bool:
        return self._is_foreign(id) or self.directory.tracks_blocks(id)

    def image(self, id: str) -> Path | None:
        return None if self._is_foreign(id) else self.directory.image(id)

    def copy(self, copies: Mapping[str, str]) -> None:
        for id in (*copies, *copies.values()):
            self.remove_if_deleted(id)
            self.require_not_foreign(id)
        tokens = {id: self.ledger.claim(SERVER, id) for id in copies.values()}
        self.directory.copy(copies, tokens)

    def remove(self, id: str) -> None:
        self.ledger.delete([id])
        self.remove_deleted()

    def keep_only(self, ids: Collection[str]) -> None:
        self.ledger.keep_only(ids)
        self.remove_deleted()

    def reset(self, ids: Collection[str]) -> list[str]:
        self.ledger.keep_only(ids)
        for id in self.ledger.deletions(SERVER):
            with suppress(OSError):  # The deletion then reports the mount.
                self.directory.mounts.unmount_own(self.directory.path_of(id))
        return self.remove_deleted()

    def remove_deleted(self) -> list[str]:
        """Remove the data of the deleted volumes, and describe the data that had to be kept."""
        results = map(self.remove_if_deleted, self.ledger.deletions(SERVER))
        return [str(kept) for kept in results if kept]

    def remove_if_deleted(self, id: str) -> ownership.Kept | None:
        if self.ledger.deletion(SERVER, id) is None:  # Do not wait for other volumes' deletions.
            return None
        with self._removing:
            if (token := self.ledger.deletion(SERVER, id)) is None:
                return None
            kept = ownership.delete(self.directory.path_of(id), token, self.directory.mounts)
            if self._logged.pop(id, None) != kept and kept:
                _log.warning("%s", kept)
            if kept is None or kept.is_foreign:
                self.ledger.confirm_removed(SERVER, {id: token})
            else:
                self._logged[id] = kept
            return kept

    def _is_foreign(self, id: str) -> bool:
        with reporting_errors(id):
            return ownership.is_foreign(self.directory.path_of(id), self.ledger.token(SERVER, id))


class OwnedTargets(BindTargets):
    """Bind-mounts volumes, but refuses a directory that holds another volume's data."""

    def __init__(self, volumes: OwnedVolumes) -> None:
        super().__init__(volumes.directory.mounts)
        self._owned = volumes

    def stage(self, target: Target) -> None:
        self._owned.acquire(target.volume_id)
        super().stage(target)

    def publish(self, target: Target) -> Identity | None:
        if not target.use.ephemeral:
            self._owned.acquire(target.volume_id)
        return super().publish(target)

    def unpublish(self, target: Target) -> bool:
        removed = super().unpublish(target)
        self._owned.remove_if_deleted(target.volume_id)
        return removed

    def grow(self, target: Target) -> None:
        self._owned.require_not_foreign(target.volume_id)
        super().grow(target)
