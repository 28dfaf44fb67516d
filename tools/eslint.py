"""Lint the dashboard's JavaScript: `python -m tools.eslint`.

ESLint is installed from tools/javascript/package-lock.json into the cache. A machine without
Node.js gets Debian's package. Standard library only.
"""

from __future__ import annotations

import hashlib
import shutil
import subprocess
import sys
from pathlib import Path

from tools import apt
from tools.bootstrap import CACHE, ROOT, environment
from tools.file_lock import file_lock

PROJECT = ROOT / "tools" / "javascript"
SCRIPTS = "mockdriver/dashboard/static"
CONFIG = "eslint.config.js"


def main() -> int:
    """Return ESLint's exit code."""
    with file_lock("eslint"):
        _require_npm()
        directory = _install()
        # The configuration imports packages, so it must be next to node_modules.
        shutil.copy(PROJECT / CONFIG, directory)
        program = directory / "node_modules" / ".bin" / "eslint"
        command = [str(program), "--config", str(directory / CONFIG), "--max-warnings=0", SCRIPTS]
        return subprocess.run(command, cwd=ROOT, check=False).returncode


def _require_npm() -> None:
    if shutil.which("node") and shutil.which("npm"):
        return
    if not (apt.can_install() and apt.install(["nodejs", "npm"])):
        sys.exit("eslint: install Node.js 18.18 or newer and npm; on Debian: apt-get install npm")


def _install() -> Path:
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
