"""Lists and copies the files that a fresh clone would contain."""

from __future__ import annotations

import shutil
import subprocess
import tempfile
from pathlib import Path

ROOT = Path(__file__).resolve().parent.parent.parent


def files() -> list[Path]:
    """Return the relative paths of all files that git tracks or does not ignore."""
    with tempfile.TemporaryDirectory() as empty:
        git = ["git"]
        if not (ROOT / ".git").exists():  # In a source archive, only .gitignore decides.
            subprocess.run([*git, "init", "--quiet", "--bare", empty], check=True)
            git += [f"--git-dir={empty}", "--work-tree=."]
        command = [*git, "ls-files", "-z", "--cached", "--others", "--exclude-standard"]
        listed = subprocess.check_output(command, cwd=ROOT, text=True)
    paths = {Path(name) for name in listed.split("\0") if name}
    return sorted(path for path in paths if (ROOT / path).is_file())


def copy_to(directory: Path) -> Path:
    """Copy the project's files, without build output, into `directory`."""
    for path in files():
        target = directory / path
        target.parent.mkdir(parents=True, exist_ok=True)
        shutil.copy2(ROOT / path, target)
    return directory
