"""Stops a server in bind mode from using or deleting volume data that it does not own.

The server marks each volume directory with a token, and records that token in the OwnershipLedger.
A directory that holds data but lacks the recorded token is "foreign".
See mockdriver/driver/mounts/ownership.py.
"""

from __future__ import annotations

import logging
from collections.abc import Collection, Iterable, Mapping
from pathlib import Path

from csi_spec import csi_pb2
from mockdriver.driver.errors import DriverError
from mockdriver.driver.mounts import ownership
from mockdriver.driver.mounts.bind_targets import BindTargets
from mockdriver.driver.mounts.contents import Contents
from mockdriver.driver.mounts.targets import Identity, Target
from mockdriver.driver.mounts.volume_mounts import reporting_errors
from mockdriver.driver.mounts.volumes_directory import VolumesDirectory
from mockdriver.runtime import Runtime
from mockdriver.state.ownership_ledger import SERVER, OwnershipLedger

_log = logging.getLogger("mockdriver")


class OwnedVolumes(Contents):
    """The server's volumes directory, which agents with --shared-volumes also mount."""

    def __init__(
        self, runtime: Runtime, directory: VolumesDirectory, ledger: OwnershipLedger
    ) -> None:
        self.directory = directory
        self.ledger = ledger
        self._removing = runtime.lock()

    def acquire(self, id: str) -> str:
        """Prepare a volume's directory for use, and return its ownership token.

        Raises DriverError.
        """
        with reporting_errors(id):
            if self.ledger.token(SERVER, id) is None:
                self._remove_if_deleted(id)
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
            self.require_not_foreign(id)
        tokens = {id: self.ledger.claim(SERVER, id) for id in copies.values()}
        self.directory.copy(copies, tokens)

    def remove(self, id: str) -> None:
        self.ledger.delete([id])
        self._remove_if_deleted(id)

    def keep_only(self, ids: Collection[str]) -> None:
        self.ledger.keep_only(ids)
        self.remove_deleted()

    def remove_deleted(self) -> None:
        """Remove the data of the deleted volumes that no agent has mounted."""
        for id in self.ledger.deletions(SERVER).keys() - self.ledger.mounted():
            try:
                self._remove_if_deleted(id)
            except DriverError as error:
                _log.warning("cannot remove the data of a deleted volume: %s", error)

    def _remove_if_deleted(self, id: str) -> None:
        path = self.directory.path_of(id)
        with self._removing, reporting_errors(id):
            token = self.ledger.deletions(SERVER).get(id)
            if token is None or id in self.ledger.mounted():
                return
            if not ownership.is_foreign(path, token):
                self.directory.mounts.unmount_all(path)
                ownership.release(path, token)
            self.ledger.confirm_removed(SERVER, {id: token})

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

    def grow(self, target: Target) -> None:
        self._owned.require_not_foreign(target.volume_id)
        super().grow(target)
