"""Parses `mount_flags` the way mount(8) parses its option string."""

from __future__ import annotations

import re
from collections.abc import Collection, Iterable
from pathlib import Path

from mockdriver.mounts.mount_api import NOSYMFOLLOW
from mockdriver.request_errors import InvalidField

FIELD = "volume_capability.mount.mount_flags"
HOW_TO_IGNORE = "to ignore it, add its name to driver.ignored_mount_options"

READ_ONLY, _NOSUID, _NODEV, _NOEXEC = 1, 2, 4, 8
_NOATIME, _STRICTATIME, _ATIME, _NODIRATIME = 0x10, 0x20, 0x70, 0x80
_ATTRIBUTES = {
    "ro": (0, READ_ONLY),
    "rw": (READ_ONLY, 0),
    "nosuid": (0, _NOSUID),
    "suid": (_NOSUID, 0),
    "nodev": (0, _NODEV),
    "dev": (_NODEV, 0),
    "noexec": (0, _NOEXEC),
    "exec": (_NOEXEC, 0),
    "relatime": (_ATIME, 0),
    "noatime": (_ATIME, _NOATIME),
    "atime": (_NOATIME, 0),
    "strictatime": (_ATIME, _STRICTATIME),
    "nostrictatime": (_STRICTATIME, 0),
    "nodiratime": (0, _NODIRATIME),
    "diratime": (_NODIRATIME, 0),
    "nosymfollow": (0, NOSYMFOLLOW),
    "symfollow": (NOSYMFOLLOW, 0),
    "user": (0, _NOSUID | _NODEV | _NOEXEC),
    "users": (0, _NOSUID | _NODEV | _NOEXEC),
    "owner": (0, _NOSUID | _NODEV),
    "group": (0, _NOSUID | _NODEV),
}
"""Maps each mount option to (MOUNT_ATTR bits to clear, MOUNT_ATTR bits to set)."""

_IGNORED = re.compile(
    r"defaults|(no)?auto|_netdev|nofail|nouser|norelatime|(no)?iversion|silent|loud|bind|comment"
    r"|[xX]-.*"
)
_SUPERBLOCK = {"sync", "async", "dirsync", "lazytime", "nolazytime", "mand", "nomand"}
SELINUX = ("context=", "fscontext=", "defcontext=", "rootcontext=")

_OPTION = re.compile(r'(?:[^,"]|"[^"]*")+')


def parse(mount_flags: Iterable[str], *, directory: bool) -> tuple[int, list[str]]:
    """Return the MOUNT_ATTR bits, and the unquoted options to pass to the file system.

    `directory` is true if the volume is a bind-mounted directory. Such a mount has no superblock of
    its own, so superblock options, such as `sync` and SELinux contexts, are dropped.
    """
    attributes, options = 0, []
    for flag in mount_flags:
        if flag.count('"') % 2:
            raise InvalidField(FIELD, "an option has an unmatched double quote")
        for option in _OPTION.findall(flag):
            if option in _ATTRIBUTES:
                cleared, added = _ATTRIBUTES[option]
                attributes = attributes & ~cleared | added
            elif _applies(option, directory):
                options.append(option.replace('"', ""))
    return attributes, options


def without(mount_flags: Iterable[str], names: Collection[str]) -> list[str]:
    """Remove the options with these names. A malformed flag is kept, for `parse` to reject."""
    remaining = []
    for flag in mount_flags:
        options = [flag] if flag.count('"') % 2 else _OPTION.findall(flag)
        if kept := [option for option in options if option.partition("=")[0] not in names]:
            remaining.append(",".join(kept))
    return remaining


def _applies(option: str, directory: bool) -> bool:
    if option.startswith(SELINUX):
        return not directory and _has_selinux()
    if option in _SUPERBLOCK:
        return not directory
    return not _IGNORED.fullmatch(option.partition("=")[0])


def _has_selinux() -> bool:
    return "selinuxfs" in Path("/proc/filesystems").read_text(encoding="ascii")
