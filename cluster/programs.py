"""Locate the Kubernetes binaries.

Precedence: the user's own builds (PROGRAMS), a prebuilt Kubernetes (KUBERNETES), and the pinned
versions that `make kubernetes` builds.
"""

from __future__ import annotations

import os
import re
import subprocess
from collections.abc import Mapping, Sequence
from dataclasses import dataclass, field, replace
from pathlib import Path

from cluster.builds.kubernetes_programs import BINARIES, programs, sidecar_names
from cluster.builds.kubernetes_release import Release

PROGRAMS_VARIABLE = "MOCKDRIVER_E2E_PROGRAMS"
"""Lists directories, separated by `:`, that are searched before the pinned binaries."""

ATTACHER_VARIABLE = "MOCKDRIVER_E2E_ATTACHER"
GATE_VARIABLE = "MOCKDRIVER_E2E_GATE"
KUBERNETES_VARIABLE = "MOCKDRIVER_E2E_KUBERNETES"

GATE = "CSIControllerGetNodeInfo"

_FLAG = re.compile(r"--?\w[\w.-]*(=.*)?")
_COMMENT = re.compile(r"(^|\s)#.*")


def gate_flags(enabled: bool) -> list[str]:
    """Return the flags that set the KEP-6011 feature gate.

    A disabled gate gets no flag, because older Kubernetes versions do not know the gate and reject
    it even with the value `false`.
    """
    return [f"--feature-gates={GATE}=true"] if enabled else []


class ProgramNotFound(FileNotFoundError):
    """A binary was not found in any of the directories."""


@dataclass(frozen=True)
class Programs:
    """The directories to search for binaries, in order.

    A file NAME.flags in any of them holds additional flags for the binary NAME, one per line, such
    as a fork's feature gates or a log level.
    """

    directories: tuple[Path, ...]
    gate: bool = True
    """Whether the CSIControllerGetNodeInfo feature gate is enabled."""
    attacher: Path | None = None
    """A csi-attacher that implements KEP-6011. It replaces the node-info sidecar."""
    release: Release | None = None
    """A prebuilt Kubernetes. With it, the only pinned binaries in use are the sidecars."""
    flags: Mapping[str, Sequence[str]] = field(default_factory=dict)
    """Additional flags by program. Those in a file come later, so they take precedence."""

    @classmethod
    def from_environment(cls) -> Programs:
        """Read the settings from environment variables. The pinned binaries are searched last."""
        paths = os.environ.get(PROGRAMS_VARIABLE, "").split(os.pathsep)
        directories = [_own_directory(name) for name in paths if name]
        release = None
        if kubernetes := os.environ.get(KUBERNETES_VARIABLE):
            release = Release.parse(kubernetes)
            directories.append(release.directory)
        gate = os.environ.get(GATE_VARIABLE) or ("on" if release is None else "off")
        if gate not in ("on", "off"):
            raise SystemExit(f"GATE is {gate!r}; it must be on or off")
        attacher = os.environ.get(ATTACHER_VARIABLE)
        if attacher and not _is_executable(Path(attacher)):
            raise SystemExit(f"ATTACHER is {attacher!r}; it must be the path of an executable")
        return cls(
            (*directories, BINARIES),
            gate=gate == "on",
            attacher=Path(attacher).resolve() if attacher else None,
            release=release,
        )

    @property
    def own_directories(self) -> list[Path]:
        """The directories of PROGRAMS."""
        defaults = (BINARIES, self.release and self.release.directory)
        return [directory for directory in self.directories if directory not in defaults]

    def own_names(self) -> list[str]:
        """Return the names of the binaries that PROGRAMS and ATTACHER supply."""
        return [
            name
            for name in _names()
            if (name == "csi-attacher" and self.attacher)
            or any(_is_executable(directory / name) for directory in self.own_directories)
        ]

    def pinned(self) -> Programs:
        """Return these settings without the user's binaries and flags."""
        directories = [each for each in self.directories if each not in self.own_directories]
        return replace(self, directories=tuple(directories), attacher=None)

    def command(self, name: str, *flags: str) -> list[str]:
        """Return the command line of a program. Raises ProgramNotFound if the binary is missing."""
        if name == "csi-attacher" and self.attacher is not None:
            return [str(self.attacher), *gate_flags(self.gate), *flags, *self._extra_flags(name)]
        return [str(self._find(name)), *flags, *self._extra_flags(name)]

    def supported_flags(self, name: str, *flags: str) -> list[str]:
        """Return those of the flags that the program's help lists. Older builds may lack some."""
        command = [self.command(name)[0], "--help"]
        result = subprocess.run(command, capture_output=True, text=True, check=False)  # noqa: S603
        listed = re.findall(r"^\s*--?([\w-]+)", result.stdout + result.stderr, re.MULTILINE)
        return [flag for flag in flags if flag.lstrip("-").partition("=")[0] in listed]

    def _find(self, name: str) -> Path:
        directories = list(self.directories)
        advice = "`python -m tools.kubernetes_programs` builds all"
        if self.release is not None and name not in sidecar_names():
            directories.remove(BINARIES)  # never mix two versions of Kubernetes
            advice = f"KUBERNETES is {self.release.setting!r}, so the pinned build is not used"
        for directory in directories:
            if _is_executable(directory / name):
                return directory / name
        raise ProgramNotFound(f"no program {name} in {', '.join(map(str, directories))}; {advice}")

    def _extra_flags(self, name: str) -> list[str]:
        return [*self.flags.get(name, ()), *self.flags_from_files(name)]

    def flags_from_files(self, name: str) -> list[str]:
        files = [directory / f"{name}.flags" for directory in self.directories]
        return [flag for file in files if file.is_file() for flag in _read_flags(file)]


def _read_flags(file: Path) -> list[str]:
    """Return the flags in a file, without its comments. Raises SystemExit for any other line.

    A Go program stops parsing at an argument that is not a flag, and ignores all later flags.
    """
    try:
        lines = file.read_text(encoding="utf-8-sig").splitlines()
    except (OSError, UnicodeDecodeError) as error:
        raise SystemExit(f"cannot read {file} as UTF-8 text: {error}") from None
    flags = []
    for number, line in enumerate(lines, start=1):
        if text := _COMMENT.sub("", line).strip():
            if not _FLAG.fullmatch(text) or " --" in text:
                raise SystemExit(
                    f"{file}:{number}: {text!r} is not one flag; "
                    "each line must be --NAME, --NAME=VALUE or a # comment"
                )
            flags.append(text)
    return flags


def _names() -> list[str]:
    return sorted(program.name for program in programs())


def _is_executable(path: Path) -> bool:
    return path.is_file() and os.access(path, os.X_OK)


def _own_directory(setting: str) -> Path:
    """Return a directory of PROGRAMS. Raises SystemExit if it would be ignored, even in part."""
    directory, names = Path(setting).expanduser().resolve(), _names()
    files = [directory / name for name in names if (directory / name).is_file()]
    for file in files:
        if not _is_executable(file):
            raise SystemExit(f"PROGRAMS has {setting!r}, but {file} is not executable")
    flag_files = [file for file in directory.glob("*.flags") if file.stem in names]
    for file in flag_files:
        _read_flags(file)  # Report an invalid line before anything starts.
    if not files and not flag_files:
        problem = "supplies no program" if directory.exists() else "does not exist"
        raise SystemExit(
            f"PROGRAMS has {setting!r}, which {problem}; it must be a directory with "
            f"NAME or NAME.flags, where NAME is one of {', '.join(names)}"
        )
    return directory
