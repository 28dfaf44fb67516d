"""Decides which volume data one node's agent may use or delete, based on the ownership ledger.

Volume IDs are reused, so an ownership token identifies the volume that a data directory belongs to
(see mockdriver/mounts/ownership.py). Agents from older releases do not check these tokens,
so the controller does the checking on their behalf.
"""

from __future__ import annotations

from collections.abc import Callable, Mapping
from contextlib import suppress

from mockdriver.cloud.errors import ChangeNotKept
from mockdriver.message_text import single_quoted
from mockdriver.mounts import mount_records
from mockdriver.mounts.ownership import LEGACY, foreign_data_error
from mockdriver.mounts.volume_mounts import reporting_errors
from mockdriver.state.ownership.ledger import SERVER, OwnershipLedger
from mockdriver.state.ownership.owned_volumes import OwnedVolumes

NO_CLAIM = "none"
"""The token sent for a volume that owns no data on the node. It matches no data directory."""


class DataGuard:
    def __init__(
        self,
        ledger: OwnershipLedger,
        shared: OwnedVolumes | None,
        node: str,
        *,
        checks_tokens: bool,
    ) -> None:
        """`shared` is the controller's volumes directory if agents share it, or else None.

        `checks_tokens` is false for an agent from an older release.
        """
        self.ledger = ledger
        self.is_shared = shared is not None
        self.node = node
        self._shared = shared
        self._checks_tokens = checks_tokens

    def claim(self, id: str, has_data: Callable[[], bool]) -> str:
        """Record that a volume stores data on this node, and return its ownership token.

        `has_data` asks the agent whether the node already has data under this volume ID. Such data
        may belong to an earlier volume with the same ID. Current agents detect that themselves, so
        `has_data` is called only for an agent from an older release.
        """
        if self._shared is not None:
            return self._shared.acquire(id)
        if self._checks_tokens:
            return self.ledger.claim(self.node, id)
        is_new = self.ledger.token(self.node, id) is None
        if is_new and id not in self.ledger.deletions(self.node) and has_data():
            raise foreign_data_error(
                id, f"the volumes directory of node {single_quoted(self.node)}"
            )
        return self.ledger.claim(self.node, id, LEGACY)

    def token(self, id: str) -> str:
        token = self.ledger.token(SERVER if self.is_shared else self.node, id)
        return NO_CLAIM if token is None else token

    def record_mount(self, path: str, id: str) -> str | None:
        """Record that the agent may mount a volume. Return the ID that the path had before."""
        if self._shared is not None:  # Agents from older releases write no mount records.
            with reporting_errors(id):
                directory = self._shared.directory.path_of(id)
                mount_records.add(directory, self.node, path, on_behalf=True)
        return self.ledger.set_mount(self.node, path, id)

    def record_unmount(self, path: str, id: str, previous: str | None = None) -> None:
        """Undo `record_mount`. A mount record that the agent wrote itself is left to the agent."""
        if self._shared is not None and previous != id:
            mount_records.remove(
                self._shared.directory.path_of(id),
                lambda item: (item.node, item.path) == (self.node, path) and not item.view,
            )
        if self.ledger.mounted_at(self.node, path) == id:
            # Ignore a failure to write the state file. The stale record only delays the removal of
            # the volume's data.
            with suppress(ChangeNotKept):
                self.ledger.set_mount(self.node, path, previous)

    def deletions(self) -> dict[str, str]:
        """Return the deleted volumes that the agent must still clean up, as tokens by volume ID."""
        tokens = self.ledger.deletions(SERVER if self.is_shared else self.node)
        mounted = self.ledger.mounted(self.node)
        if self._shared is not None:
            if not self._checks_tokens:
                return {}  # An agent from an older release cannot report that it has unmounted.
            for id in tokens:
                with suppress(OSError):  # The deletion reports this error.
                    records = mount_records.read(self._shared.directory.path_of(id)).values()
                    mounted |= {id for record in records if record.node == self.node}
            return {id: tokens[id] for id in tokens.keys() & mounted}
        if self._checks_tokens:
            return tokens
        # An agent from an older release unmounts and deletes every listed volume without checking,
        # so list only unmounted volumes that have no token.
        return {id: LEGACY for id, token in tokens.items() if token == LEGACY and id not in mounted}

    def confirm(self, tokens: Mapping[str, str]) -> None:
        if self._shared is None:
            self.ledger.confirm_removed(self.node, tokens)
        else:
            for id, token in tokens.items():
                if self.ledger.deletion(SERVER, id) == token:
                    directory = self._shared.directory.path_of(id)
                    mount_records.remove(directory, lambda item: item.node == self.node)
            self.ledger.confirm_unmounted(self.node, tokens)
            self._shared.remove_deleted()
