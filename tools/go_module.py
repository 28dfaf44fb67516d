"""Read the go.mod and go.sum of a Go module that pins programs. Standard library only."""

from __future__ import annotations

import hashlib
import json
import re
import subprocess
from dataclasses import dataclass
from functools import cached_property
from pathlib import Path

from tools.go_toolchain import go, go_environment


@dataclass(frozen=True)
class GoModule:
    """The Go module in `directory`. The `tool` lines in its go.mod name the pinned programs."""

    directory: Path

    @cached_property
    def text(self) -> str:
        """The text of go.mod."""
        return (self.directory / "go.mod").read_text(encoding="utf-8")

    @property
    def tools(self) -> list[str]:
        """The import paths that the `tool` lines name; raises SystemExit if there are none."""
        blocks = re.findall(r"^tool \(\n(.*?)^\)", self.text, re.MULTILINE | re.DOTALL)
        found = [line.strip() for block in blocks for line in block.splitlines() if line.strip()]
        found += re.findall(r"^tool ([^\s(]+)$", self.text, re.MULTILINE)
        if not found:
            raise SystemExit(f"go_module: {self.directory / 'go.mod'} has no `tool` line")
        return found

    @property
    def path(self) -> str:
        """The module's own import path."""
        return self._line(r"^module (\S+)$")

    def module_of(self, package: str) -> tuple[str, str]:
        """Return the path and version of the pinned module that contains `package`."""
        pinned = re.findall(r"^\s*(?:require )?(\S+) (v\S+)", self.text, re.MULTILINE)
        path, version = max(
            (module, version)
            for module, version in pinned
            if f"{package}/".startswith(f"{module}/")
        )
        return str(path), str(version)

    def source_of(self, module: str) -> Path:
        """Download a pinned module and return its directory. Raises SystemExit on failure."""
        result = subprocess.run(
            [go(), "mod", "download", "-json", module],
            cwd=self.directory,
            env=go_environment(),
            capture_output=True,
            text=True,
            check=False,
        )
        if result.returncode != 0:
            raise SystemExit(
                f"go_module: cannot download {module}: {result.stderr or result.stdout}"
            )
        return Path(json.loads(result.stdout)["Dir"])

    @property
    def digest(self) -> str:
        """A hash of the build inputs: go.mod, go.sum and the top-level Go files."""
        sources = sorted([*self.directory.glob("*.go"), self.directory / "go.sum"])
        texts = [self.text, *(source.read_text(encoding="utf-8") for source in sources)]
        return hashlib.sha256("".join(texts).encode()).hexdigest()

    def _line(self, pattern: str) -> str:
        found = re.search(pattern, self.text, re.MULTILINE)
        if found is None:
            raise SystemExit(
                f"go_module: {self.directory / 'go.mod'} has no line matching {pattern}"
            )
        return found.group(1)
