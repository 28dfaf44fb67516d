"""The controller's record of the ownership tokens that it has issued.

Volume IDs can be reused, so each volume gets a random token for each volumes directory. The token
is also stored next to the data, which is used or deleted only if the two match. See
mockdriver/mounts/ownership.py for that check.
"""

from __future__ import annotations

from collections.abc import Callable, Collection, Iterable, Mapping
from dataclasses import dataclass, replace
from typing import Any

from mockdriver.message_text import single_quoted
from mockdriver.request_errors import NodeUnavailable
from mockdriver.runtime import Runtime
from mockdriver.runtime.tokens import unique_token

SERVER = ""
"""The node name under which the ledger records the server's own volumes directory."""

AGENT_PREFIX = "agent-"
"""The prefix of the tokens that are issued for the agents' own volumes directories.

The cleanup at server startup never removes data whose token has this prefix.
"""


@dataclass(frozen=True, slots=True)
class Claim:
    """Records that the cloud owns a volume's data in one volumes directory."""

    token: str
    deleted: bool = False
    """Whether the volume has been deleted. The claim remains until its data has been removed."""


@dataclass(frozen=True, slots=True)
class AgentMount:
    """A target path at which an agent may have mounted a volume.

    The record survives a simulated reboot of the node, because the real mount does.
    """

    volume_id: str


CLAIM, AGENT_MOUNT = "claim", "agent_mount"
LEDGER_TYPES: Mapping[str, type[Any]] = {CLAIM: Claim, AGENT_MOUNT: AgentMount}

LedgerChanges = dict[tuple[str, str, str], Claim | AgentMount | None]
"""New records by (kind, node, key). None deletes a record.

The key is the volume ID for a claim, and the target path for a mount.
"""


class OwnershipLedger:
    """Records which data this cloud owns in each volumes directory, and where it is mounted."""

    def __init__(self, runtime: Runtime) -> None:
        self.persist: Callable[[LedgerChanges], None] | None = None
        self._claims: dict[str, dict[str, Claim]] = {}
        self._mounts: dict[str, dict[str, AgentMount]] = {}
        self._lock = runtime.lock()

    def token(self, node: str, id: str) -> str | None:
        """Return the token of an existing volume, or None if it has no data on the node."""
        claim = self._claims.get(node, {}).get(id)
        return None if claim is None or claim.deleted else claim.token

    def claim(self, node: str, id: str, token: str | None = None) -> str:
        """Return a volume's token on a node, creating a claim if the volume has none.

        A new claim uses `token`, or a random token by default. Raises NodeUnavailable if the data
        of a deleted volume with the same ID has not been removed yet.
        """
        with self._lock:
            claim = self._claims.get(node, {}).get(id)
            if claim is None:
                prefix = "" if node == SERVER else AGENT_PREFIX
                claim = Claim(prefix + unique_token() if token is None else token)
                self.apply({(CLAIM, node, id): claim})
            if claim.deleted:
                raise NodeUnavailable(
                    "the node is still removing an earlier volume with the ID "
                    f"{single_quoted(id)}, "
                    "which must be unmounted first"
                )
            return claim.token

    def delete(self, ids: Iterable[str]) -> None:
        """Schedule the removal of these volumes' data."""
        with self._lock:
            self._delete((node, id) for id in ids for node in self._claims)

    def keep_only(self, ids: Collection[str]) -> None:
        with self._lock:
            self._delete(
                (node, id) for node, claims in self._claims.items() for id in claims.keys() - ids
            )

    def claims(self) -> list[tuple[str, str, str]]:
        """Return the node, volume ID and token of each claim, including deleted volumes."""
        with self._lock:
            return [
                (node, id, claim.token)
                for node, table in self._claims.items()
                for id, claim in table.items()
            ]

    def deletion(self, node: str, id: str) -> str | None:
        """Return the token of a deleted volume, or None unless it still has data on the node."""
        claim = self._claims.get(node, {}).get(id)
        return claim.token if claim is not None and claim.deleted else None

    def deletions(self, node: str) -> dict[str, str]:
        """Return the tokens of the deleted volumes that still have data, by ID."""
        with self._lock:
            claims = self._claims.get(node, {})
            return {id: claim.token for id, claim in claims.items() if claim.deleted}

    def confirm_removed(self, node: str, tokens: Mapping[str, str]) -> None:
        """Forget deleted volumes whose data is gone."""
        with self._lock:
            ids = self._still_deleted(node, tokens)
            changes: LedgerChanges = {(CLAIM, node, id): None for id in ids}
            for user in self._mounts if node == SERVER else [node]:
                changes |= self._unmounted(user, ids)
            self.apply(changes)

    def confirm_unmounted(self, node: str, tokens: Mapping[str, str]) -> None:
        """Record that an agent with --shared-volumes has unmounted these deleted volumes.

        `tokens` maps volume IDs to their tokens in the server's volumes directory.
        """
        with self._lock:
            self.apply(self._unmounted(node, self._still_deleted(SERVER, tokens)))

    def set_mount(self, node: str, path: str, id: str | None) -> str | None:
        """Record the volume ID at a target path (None if unmounted). Return the previous ID."""
        with self._lock:
            mount = self._mounts.get(node, {}).get(path)
            previous = None if mount is None else mount.volume_id
            if id != previous:
                self.apply({(AGENT_MOUNT, node, path): None if id is None else AgentMount(id)})
            return previous

    def mounted_at(self, node: str, path: str) -> str | None:
        mount = self._mounts.get(node, {}).get(path)
        return None if mount is None else mount.volume_id

    def mounted(self, node: str) -> set[str]:
        """Return the volumes that may be mounted by a node's agent."""
        with self._lock:
            return {mount.volume_id for mount in self._mounts.get(node, {}).values()}

    def mounts(self) -> list[tuple[str, str, str]]:
        """Return the node, target path and volume ID of each mount that an agent may have."""
        with self._lock:
            return [
                (node, path, mount.volume_id)
                for node, table in self._mounts.items()
                for path, mount in table.items()
            ]

    def records(self) -> LedgerChanges:
        with self._lock:
            return {
                (kind, node, key): record
                for kind in LEDGER_TYPES
                for node, table in self._tables(kind).items()
                for key, record in table.items()
            }

    def apply(self, changes: LedgerChanges) -> None:
        """Persist changes in one transaction, then make them visible."""
        if changes and self.persist is not None:
            self.persist(changes)
        for (kind, node, key), record in changes.items():
            table = self._tables(kind).setdefault(node, {})
            # Remove the key first, so that an updated record moves to the end of the dict.
            # `deletions` then lists volumes in the order in which they were deleted.
            table.pop(key, None)
            if record is not None:
                table[key] = record

    def _tables(self, kind: str) -> dict[str, dict[str, Any]]:
        return self._claims if kind == CLAIM else self._mounts

    def _delete(self, keys: Iterable[tuple[str, str]]) -> None:
        self.apply(
            {
                (CLAIM, node, id): replace(claim, deleted=True)
                for node, id in keys
                if (claim := self._claims[node].get(id)) and not claim.deleted
            }
        )

    def _still_deleted(self, node: str, tokens: Mapping[str, str]) -> set[str]:
        """Return the IDs in `tokens` whose deletion is still pending under the same token.

        Comparing tokens filters out a repeated confirmation that arrives after an ID was reused.
        """
        claims = self._claims.get(node, {})
        return {id for id, token in tokens.items() if claims.get(id) == Claim(token, deleted=True)}

    def _unmounted(self, node: str, ids: Collection[str]) -> LedgerChanges:
        mounts = self._mounts.get(node, {}).items()
        return {(AGENT_MOUNT, node, path): None for path, mount in mounts if mount.volume_id in ids}
