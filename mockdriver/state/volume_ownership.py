"""Decides what a starting server may do with the data that it finds in `--volumes-dir`.

The directory records its owner, which is the path of a state file or TEMPORARY. The owner is empty
if an earlier release or an agent created the directory. This module applies only at startup. After
that, each volume's ownership token controls access to its data (see
mockdriver/driver/mounts/ownership.py).
"""

from __future__ import annotations

import logging
from collections.abc import Collection
from dataclasses import dataclass
from pathlib import Path

from mockdriver.driver.mounts.ownership import LEGACY, stored_token
from mockdriver.driver.mounts.volumes_directory import VolumesDirectory
from mockdriver.state.ownership_ledger import AGENT_PREFIX, SERVER, OwnershipLedger
from mockdriver.validation.errors import plural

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

    directory: VolumesDirectory
    ledger: OwnershipLedger
    owner: str
    ids: Collection[str]
    resumes: bool = False
    resets: bool = False
    is_default: bool = False
    has_agents: bool = False

    def check(self) -> None:
        """Raise ForeignVolumes if this server must not use the directory."""
        previous = self._previous_owner()
        if previous == TEMPORARY or not self._others(self.ids if self.resumes else ()):
            return
        is_ours = previous in (self.owner, "")
        if is_ours and (self.resumes or self.resets or self._lost_its_state(previous)):
            return
        if is_ours and self.owner != TEMPORARY:
            problem = (
                f"holds volumes, but the state file {self.owner} is missing or empty; restore "
                "the file, or delete the volumes with --reset-state"
            )
        else:
            problem = (
                f"holds the volumes of {previous or 'an unknown state file'}; pass that file as "
                "--state, choose another directory, or remove this one"
            )
        raise ForeignVolumes(f"{self.directory.path} {problem}")

    def acquire(self) -> None:
        """Record this server as the owner of the directory.

        If the user chose the directory, existing volumes are deleted only with --reset-state.
        """
        self.directory.remove_partial_copies()
        lost_its_state = self._lost_its_state(self._previous_owner())
        if self.resets:
            self._discard(self._disposable(()))
        elif unknown := self._disposable(self.ids):
            if self.resumes or lost_its_state:
                message = "keeping %s that the state file does not list, such as %s"
                _log.warning(message, plural(len(unknown), "volume"), unknown[0])
            elif self.is_default:
                _log.info(
                    "deleting %s of an earlier server without --state",
                    plural(len(unknown), "volume"),
                )
                self._discard(unknown)
            else:
                # Move the old data aside. Otherwise, with --seed, new volumes would get the same
                # IDs and inherit it.
                message = "moved %s of an earlier server without --state to %s"
                _log.warning(
                    message,
                    plural(len(unknown), "volume"),
                    self.directory.move_to_orphaned(unknown),
                )
        if not (self.resumes or self.resets or lost_its_state):
            self._keep_scenario_data()
        self.directory.set_owner(self.owner)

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
        paths = set(self._disposable(()))
        for id in self.ids if paths else ():
            if (path := self.directory.path_of(id)) in paths:
                self.ledger.claim(SERVER, id, stored_token(path) or LEGACY)

    def _others(self, ids: Collection[str]) -> list[Path]:
        """Return the directories of volumes not in `ids`, except those that an agent wrote."""
        paths = self.directory.others(ids)
        return [path for path in paths if not (stored_token(path) or "").startswith(AGENT_PREFIX)]

    def _disposable(self, ids: Collection[str]) -> list[Path]:
        """Return the directories of volumes not in `ids` that may be deleted or moved aside.

        This excludes the volumes that an agent wrote or may still have mounted.
        """
        is_in_use = self.directory.mounts.is_in_use
        return [path for path in self._others(ids) if not (self.has_agents and is_in_use(path))]

    def _discard(self, paths: Collection[Path]) -> None:
        for path in paths:
            self.directory.discard(path)

    def _previous_owner(self) -> str:
        previous = self.directory.owner()
        # The default directory is <state file>.volumes. If the user has moved it together with the
        # state file, it records the old path, but it still belongs to that file.
        if self.is_default and (not previous or self.owner != TEMPORARY):
            return self.owner
        return previous
