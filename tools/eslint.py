"""Lint the dashboard's JavaScript: `python -m tools.eslint`.

ESLint is installed from tools/javascript/package-lock.json into the cache. Standard library only.
"""

from __future__ import annotations

import hashlib
import shutil
import subprocess
import sys
from pathlib import Path

from tools.bootstrap import CACHE, ROOT, environment
from tools.file_lock import file_lock
from tools.go_toolchain import parse_version

PROJECT = ROOT / "tools" / "javascript"
SCRIPTS = "mockdriver/dashboard/static"
CONFIG = "eslint.config.js"


def main() -> int:
    """Return ESLint's exit code, or 0 after a notice if there is no Node.js."""
    if reason := unavailable_reason():
        print(f"eslint: skipped, because it {reason}", file=sys.stderr)
        return 0
    directory = install()
    program = directory / "node_modules" / ".bin" / "eslint"
    command = [str(program), "--config", str(directory / CONFIG), "--max-warnings=0", SCRIPTS]
    return subprocess.run(command, cwd=ROOT, check=False).returncode


def missing_packages() -> list[str]:
    return [] if shutil.which("node") and shutil.which("npm") else ["nodejs", "npm"]


def unavailable_reason() -> str | None:
    """Return what ESLint lacks on this machine, or None."""
    if not missing_packages():
        node = subprocess.run(["node", "--version"], capture_output=True, text=True, check=False)
        if parse_version(node.stdout) >= (18, 18):
            return None
    return "needs Node.js 18.18 or newer and npm; install them (Debian: apt-get install npm)"


def install() -> Path:
    """Return the directory with ESLint and its configuration."""
    with file_lock("eslint"):
        directory = _install_packages()
        # The configuration imports packages, so it must be next to node_modules.
        shutil.copy(PROJECT / CONFIG, directory)
    return directory


def _install_packages() -> Path:
    """Return the directory with the locked packages, and install them first if necessary."""
    digest = hashlib.sha256((PROJECT / "package-lock.json").read_bytes()).hexdigest()[:12]
    directory = CACHE / f"eslint-{digest}"
    if not directory.exists():
        partial = directory.with_suffix(".unfinished")
        shutil.rmtree(partial, ignore_errors=True)
        shutil.copytree(PROJECT, partial, ignore=shutil.ignore_patterns("node_modules"))
        command = [
            "npm",
            "ci",
            "--ignore-scripts",
            "--no-audit",
            "--no-fund",
            "--no-update-notifier",
        ]
        if subprocess.run(command, cwd=partial, env=environment(), check=False).returncode != 0:
            sys.exit("eslint: npm could not install tools/javascript/package-lock.json")
        partial.rename(directory)
    return directory


if __name__ == "__main__":
    sys.exit(main())
