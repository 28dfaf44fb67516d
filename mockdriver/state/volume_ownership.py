"""Decides what a starting server may do with the data that it finds in `--volumes-dir`.

The directory records its owner: the path of a state file, or TEMPORARY. Directories of earlier
releases have an empty owner.
"""

from __future__ import annotations

import logging
from collections.abc import Collection
from dataclasses import dataclass

from mockdriver.driver.mounts.volumes_directory import VolumesDirectory
from mockdriver.validation.errors import plural

TEMPORARY = "temporary"
"""The owner of volumes whose cloud ends with the process."""

_log = logging.getLogger("mockdriver")


class ForeignVolumes(ValueError):
    """The directory holds the data of another cloud."""


@dataclass(frozen=True)
class VolumeClaim:
    """A server's claim to a directory.

    `ids` are the disks and snapshots of its cloud. `resumes` is true if that cloud was read from
    the state file, and `is_default` is true if the user did not choose the directory.
    """

    directory: VolumesDirectory
    owner: str
    ids: Collection[str]
    resumes: bool = False
    resets: bool = False
    is_default: bool = False

    def check(self) -> None:
        """Raise ForeignVolumes if this server must not use the directory."""
        previous = self._previous_owner()
        if previous == TEMPORARY or not self.directory.others(self.ids if self.resumes else ()):
            return
        is_ours = previous in (self.owner, "")
        if is_ours and (self.resumes or self.resets):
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
        """Become the owner. In a directory that the user chose, only --reset-state deletes."""
        self.directory.remove_partial_copies()
        if self.resets:
            self.directory.keep_only(())
        elif unknown := self.directory.others(self.ids):
            if self.resumes:
                message = "keeping %s that the state file does not list, such as %s"
                _log.warning(message, plural(len(unknown), "volume"), unknown[0])
            elif self.is_default:
                _log.info(
                    "deleting %s of an earlier server without --state",
                    plural(len(unknown), "volume"),
                )
                self.directory.keep_only(self.ids)
            else:  # With --seed, new volumes would get the same IDs and inherit the data.
                message = "moved %s of an earlier server without --state to %s"
                _log.warning(
                    message,
                    plural(len(unknown), "volume"),
                    self.directory.move_to_orphaned(unknown),
                )
        self.directory.set_owner(self.owner)

    def _previous_owner(self) -> str:
        previous = self.directory.owner()
        # FILE.volumes still belongs to FILE after both have been moved.
        if self.is_default and (not previous or self.owner != TEMPORARY):
            return self.owner
        return previous
