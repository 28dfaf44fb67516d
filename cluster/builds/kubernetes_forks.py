"""Build Kubernetes programs from local source trees instead of the pinned modules.

The committed go.mod is not modified. A copy with different `replace` lines is written to the cache
and passed to Go with `-modfile`. Standard library only.
"""

from __future__ import annotations

import hashlib
import re
import shutil
import subprocess
from dataclasses import dataclass
from pathlib import Path

from tools.go_module import GoModule
from tools.go_toolchain import go, go_environment

KUBERNETES = "k8s.io/kubernetes"
STAGING = Path("staging") / "src" / "k8s.io"
"""The directory in a Kubernetes tree with the modules that are published as k8s.io/NAME."""


@dataclass(frozen=True)
class Forks:
    """Local source directories that replace pinned Go modules, keyed by module path.

    There are none unless --replace or --kubernetes is given.
    """

    directories: dict[str, Path]

    def __bool__(self) -> bool:
        return bool(self.directories)

    def __contains__(self, module: str) -> bool:
        return module in self.directories

    def mod_file(self, module: GoModule, cache: Path) -> Path:
        """Copy `module`'s go.mod, with the replacements, and its go.sum into `cache`.

        Returns the path of the new go.mod. Raises SystemExit if Go rejects a replacement.
        """
        digest = hashlib.sha256(repr(sorted(self.directories.items())).encode()).hexdigest()[:12]
        cache.mkdir(parents=True, exist_ok=True)
        file = cache / f"{digest}.mod"
        file.write_text(module.text, encoding="utf-8")
        shutil.copyfile(module.directory / "go.sum", file.with_suffix(".sum"))
        replacements = [
            f"-replace={path}={directory}" for path, directory in self.directories.items()
        ]
        command = [str(go()), "mod", "edit", *replacements, str(file)]
        if subprocess.run(command, env=go_environment(), check=False).returncode != 0:
            raise SystemExit("kubernetes_forks: Go rejected these module replacements")
        return file


def forks(replacements: list[str], kubernetes: Path | None) -> Forks:
    """Parse the MODULE=DIR arguments and the optional path of a Kubernetes source tree.

    Raises SystemExit if a directory does not contain the expected module.
    """
    found: dict[str, Path] = {}
    if kubernetes is not None:
        found |= _kubernetes_tree(kubernetes.resolve())
    for text in replacements:
        module, equals, directory = text.partition("=")
        if not (module and equals and directory):
            raise SystemExit(f"kubernetes_forks: --replace {text!r}: must be MODULE=DIR")
        found[module] = _module_directory(Path(directory).resolve(), module)
    return Forks(found)


def version_of_tree(kubernetes: Path, pinned_version: str) -> str:
    """Return the version for programs built from a Kubernetes tree, with the suffix `+fork`.

    Feature gates depend on the version, so it must match the source rather than the pinned version.
    """
    base = kubernetes / STAGING / "component-base" / "version" / "base.go"
    text = base.read_text(encoding="utf-8") if base.is_file() else ""
    found = re.search(r'DefaultKubeBinaryVersion\s*=\s*"(\d+\.\d+)"', text)
    pinned = pinned_version.removeprefix("v")
    if found is None or pinned.startswith(f"{found.group(1)}."):
        return f"v{pinned}+fork"
    return f"v{found.group(1)}.0+fork"


def _kubernetes_tree(directory: Path) -> dict[str, Path]:
    staged = sorted(file.parent for file in (directory / STAGING).glob("*/go.mod"))
    if not staged:
        raise SystemExit(
            f"kubernetes_forks: {directory} is not a Kubernetes tree: missing {STAGING}"
        )
    return {
        KUBERNETES: _module_directory(directory, KUBERNETES),
        **{f"k8s.io/{part.name}": part for part in staged},
    }


def _module_directory(directory: Path, module: str) -> Path:
    go_mod = directory / "go.mod"
    text = go_mod.read_text(encoding="utf-8") if go_mod.is_file() else ""
    declaration = re.search(r"^module (\S+)", text, re.MULTILINE)
    if declaration is None:
        raise SystemExit(f"kubernetes_forks: {directory} is not a Go module; expected {module}")
    if declaration.group(1) != module:
        raise SystemExit(
            f"kubernetes_forks: {directory} contains module {declaration[1]}; expected {module}"
        )
    return directory
