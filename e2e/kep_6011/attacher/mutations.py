"""Build attachers from changed copies of the node-info sidecar, to test the suite itself."""

from __future__ import annotations

import shlex
import sys
import tempfile
from collections.abc import Mapping, Sequence
from dataclasses import dataclass, field
from pathlib import Path

import yaml

from tools.bootstrap import ROOT


@dataclass(frozen=True)
class Mutation:
    """An entry of mutations.yaml. The defaults describe the unchanged sidecar."""

    fails: Sequence[str] = ()
    """The tests that must fail. There are none for a choice that the KEP allows."""
    edits: Mapping[str, Mapping[str, str]] = field(default_factory=dict)
    """The old and new text, by module of mockdriver/sidecar."""
    flags: Sequence[str] = ()
    """Flags that override those of the test."""
    crashes: bool = False
    """Whether the attacher should exit. Otherwise, an exit means that the edits are broken."""

    @property
    def test_functions(self) -> set[str]:
        return {test.partition("[")[0] for test in self.fails}

    def sources(self) -> dict[str, str]:
        """Return the text of each module. Raises ValueError if an edit does not apply."""
        files = (ROOT / "mockdriver" / "sidecar").glob("*.py")
        sources = {file.stem: file.read_text(encoding="utf-8") for file in files}
        for module, replacements in self.edits.items():
            for old, new in replacements.items():
                if (count := sources[module].count(old)) != 1:
                    raise ValueError(f"{module}.py has {old!r} {count} times instead of once")
                sources[module] = sources[module].replace(old, new)
        return sources

    def write_attacher(self, parent: Path) -> Path:
        """Write an executable for ATTACHER to a new directory in `parent`, and return it."""
        directory = Path(tempfile.mkdtemp(prefix="attacher-", dir=parent))
        command = [sys.executable, "-m", "e2e.combined_attacher"]
        if self.edits:
            command.append(f"--sidecar-source={directory}")
            for module, text in self.sources().items():
                (directory / f"{module}.py").write_text(text, encoding="utf-8")
        script = directory / "csi-attacher"
        line = f'exec {shlex.join(command)} "$@" {shlex.join(self.flags)}'
        script.write_text(f"#!/bin/sh\n{line}\n", encoding="utf-8")
        script.chmod(0o755)
        return script


MUTATIONS = {
    name: Mutation(**fields)
    for name, fields in yaml.safe_load(Path(__file__).with_suffix(".yaml").read_bytes()).items()
}
