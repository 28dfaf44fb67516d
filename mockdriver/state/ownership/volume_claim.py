"""Decides what a starting server may do with the data that it finds in `--volumes-dir`.

The directory records its owner, which is the path of a state file or TEMPORARY. The owner is empty
if an earlier release or an agent created the directory. This module applies only at startup. After
that, each volume's ownership token controls access to its data (see
mockdriver/mounts/ownership.py).

A server that starts without the tokens, as with --reset-state, adopts the data of a directory that
names it as the owner. It then deletes that data like the data of any other deleted volume.

A volume whose token is in the server's state is always kept. The other volumes are "unclaimed". If
there are none, or all have an agent's token, the server starts. Otherwise, the first row that
matches decides:

| Recorded owner | Server                                 | Start   | Adoptable unclaimed volumes |
|----------------|----------------------------------------|---------|-----------------------------|
| This server    | `resets`                               | allowed | deleted                     |
| TEMPORARY      | any                                    | allowed | deleted or moved; see below |
| This server    | `resumes`                              | allowed | kept, with a warning        |
| This server    | `has_agents`, and lost its state file  | allowed | kept, with a warning        |
| Empty          | `resumes` or `resets`                  | allowed | kept, with a warning        |
| Any            | any                                    | refused | unchanged                   |

With `is_default`, the directory's name shows its owner, so it counts as this server's if the server
has a state file or the recorded owner is empty.

After a TEMPORARY owner, the scenario's disks keep their data unless the server `resumes` or
`resets`. Other volumes are deleted if the directory `is_default` and they have a token. The rest
move to `orphaned.*` unless they are mounted.

An unclaimed volume that is not adoptable is kept, with a warning:

| Token      | Adoptable                                                     |
|------------|---------------------------------------------------------------|
| An agent's | never                                                         |
| A server's | unless the server `has_agents` and no mounts were recorded    |
| None       | like a server's token, but only if the directory has an owner |
"""

from __future__ import annotations

import logging
from collections.abc import Collection
from contextlib import suppress
from dataclasses import dataclass
from pathlib import Path
from urllib.parse import unquote

from mockdriver.message_text import plural
from mockdriver.mounts import mount_records, ownership
from mockdriver.mounts.ownership import LEGACY, stored_token
from mockdriver.mounts.volume_data import INLINE_SUFFIX, directory_name
from mockdriver.state.ownership.ledger import AGENT_PREFIX, SERVER
from mockdriver.state.ownership.owned_volumes import OwnedVolumes

TEMPORARY = "temporary"
"""The owner recorded by a server without a state file, whose cloud is lost when it exits."""

_log = logging.getLogger("mockdriver")


class ForeignVolumes(ValueError):
    """The directory holds the data of another cloud."""


@dataclass(frozen=True)
class VolumeClaim:
    """A starting server's claim to a volumes directory.

    `owner` is the path of the server's state file, or TEMPORARY. `ids` are the disks and snapshots
    of its cloud, and `resumes` is true if that cloud was read from the state file. `resets` is true
    with --reset-state, `is_default` is true without --volumes-dir, and `has_agents` is true if the
    server accepts agents.
    """

    volumes: OwnedVolumes
    owner: str
    ids: Collection[str]
    resumes: bool = False
    resets: bool = False
    is_default: bool = False
    has_agents: bool = False

    def check(self) -> None:
        """Raise ForeignVolumes if this server must not use the directory."""
        previous = self._previous_owner()
        if previous == TEMPORARY or all(map(_is_of_an_agent, self._unclaimed())):
            return
        is_ours = previous in (self.owner, "")
        if is_ours and (self.resumes or self.resets or self._lost_its_state(previous)):
            return
        if previous == self.owner:
            problem = (
                f"holds volumes, but the state file {self.owner} is missing or empty; restore "
                "the file, or delete the volumes with --reset-state"
            )
        else:
            problem = (
                f"holds the volumes of {previous or 'an unknown state file'}; pass that file as "
                "--state, choose another directory, or remove this one"
            )
        raise ForeignVolumes(f"{self.volumes.directory.path} {problem}")

    def acquire(self) -> None:
        """Record this server as the owner of the directory.

        If the user chose the directory, existing volumes are deleted only with --reset-state.
        """
        directory, previous = self.volumes.directory, self._previous_owner()
        directory.remove_partial_copies()
        if self.resumes:
            self._record_earlier_mounts()
        elif previous == TEMPORARY and not self.resets:
            self._keep_scenario_data()
        unclaimed = self._unclaimed()
        adoptable = list(filter(self._is_adoptable, unclaimed))
        deleted, moved = [], []
        if self.resets and previous == self.owner:
            deleted = adoptable
            self._delete_inline_volumes()
        elif previous == TEMPORARY:
            deleted = [path for path in adoptable if self.is_default and stored_token(path)]
            moved = self._move_aside([path for path in adoptable if path not in deleted])
        self._delete(deleted)
        if kept := sorted({*unclaimed} - {*deleted, *moved}):
            message = "keeping %s that this server cannot prove it owns, such as %s"
            _log.warning(message, plural(len(kept), "volume"), kept[0])
        # An owner may later adopt the data that has no token, so it must not be an agent's.
        if self._has_owner() or not self._may_be_of_an_earlier_agent(kept):
            directory.set_owner(self.owner)

    def _delete(self, paths: Collection[Path]) -> None:
        if paths:
            _log.info("deleting %s of an earlier server", plural(len(paths), "volume"))
            for path in paths:
                self.volumes.ledger.claim(SERVER, unquote(path.name), stored_token(path) or LEGACY)
            self.volumes.ledger.delete(unquote(path.name) for path in paths)
            self.volumes.reset(self.ids)

    def _delete_inline_volumes(self) -> None:
        directory = self.volumes.directory
        for path in filter(self._is_adoptable, list(directory.path.glob(f"*{INLINE_SUFFIX}"))):
            directory.mounts.unmount_own(path)
            if kept := ownership.delete(path, LEGACY, directory.mounts):
                _log.warning("%s", kept)

    def _move_aside(self, paths: Collection[Path]) -> list[Path]:
        """Free the IDs of old volumes, which --seed would reuse. Return the paths that moved."""
        directory = self.volumes.directory
        for path in paths:
            directory.mounts.unmount_own(path)
        unused = [path for path in paths if not directory.mounts.describe_use(path)]
        if unused:
            message = "moved %s of an earlier server without --state to %s"
            _log.warning(message, plural(len(unused), "volume"), directory.move_to_orphaned(unused))
        return unused

    def _record_earlier_mounts(self) -> None:
        """Record the agents' mounts that the state file lists, which earlier releases did not."""
        directory, ledger = self.volumes.directory, self.volumes.ledger
        claimed = {*directory.volumes()} - {*self._unclaimed()}
        with suppress(OSError):  # A full disk must not prevent the start that can free it.
            for node, target, id in ledger.mounts():
                if directory.path_of(id) in claimed:
                    mount_records.add(directory.path_of(id), node, target, on_behalf=True)
            for path in claimed:
                mount_records.enable(path)

    def _lost_its_state(self, previous: str) -> bool:
        """Return whether a controller with agents has lost its state file but not its volumes.

        Such a controller is allowed to start. A local server would require --reset-state, but a
        controller runs in a pod, where that flag cannot be set for just one start.
        """
        return self.has_agents and previous == self.owner != TEMPORARY and not self.resumes

    def _keep_scenario_data(self) -> None:
        """Claim the existing data of the disks and snapshots that the scenario defines.

        An earlier server without --state may have left that data in the directory.
        """
        paths = {path for path in self._unclaimed() if not _is_of_an_agent(path)}
        for id in self.ids if paths else ():
            if (path := self.volumes.directory.path_of(id)) in paths:
                self.volumes.ledger.claim(SERVER, id, stored_token(path) or LEGACY)

    def _unclaimed(self) -> list[Path]:
        """Return the directories whose token this server's state does not have."""
        claims = self.volumes.ledger.claims()
        tokens = {directory_name(id): token for node, id, token in claims if node == SERVER}
        paths = self.volumes.directory.volumes()
        return [path for path in paths if tokens.get(path.name) != (stored_token(path) or LEGACY)]

    def _is_adoptable(self, path: Path) -> bool:
        """Return whether the directory's owner wrote this data, and can know all of its mounts."""
        if _is_of_an_agent(path) or (self.has_agents and not mount_records.are_enabled(path)):
            return False
        return bool(stored_token(path)) or self._has_owner()

    def _may_be_of_an_earlier_agent(self, unclaimed: Collection[Path]) -> bool:
        """Return whether any data without a token is unclaimed, or is claimed for an agent."""
        directory, claims = self.volumes.directory, self.volumes.ledger.claims()
        of_agents = [directory.path_of(id) for node, id, _ in claims if node != SERVER]
        return any(path.exists() and not stored_token(path) for path in (*unclaimed, *of_agents))

    def _has_owner(self) -> bool:
        """Return whether the directory's marker file or its name shows that a server owns it."""
        return bool(self.volumes.directory.owner()) or (self.is_default and self.owner != TEMPORARY)

    def _previous_owner(self) -> str:
        previous = self.volumes.directory.owner()
        # The default directory is <state file>.volumes. If the user has moved it together with the
        # state file, it records the old path, but it still belongs to that file.
        if self.is_default and (not previous or self.owner != TEMPORARY):
            return self.owner
        return previous


def _is_of_an_agent(path: Path) -> bool:
    return (stored_token(path) or LEGACY).startswith(AGENT_PREFIX)
