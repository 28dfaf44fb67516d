"""Make or refresh the virtual environment in .venv: `python -m tools.environment run|dev`.

`run` holds what the server needs, `dev` what the tests and linters need too. Every package comes
from a lock with hashes; the project itself is installed editable, which compiles csi.proto. What
is up to date already is left alone, so that calling this before every command costs nothing.

Standard library only: this runs before anything is installed.
"""

from __future__ import annotations

import hashlib
import json
import shutil
import subprocess
import sys
from collections.abc import Iterable
from pathlib import Path

from tools.bare_machine import ROOT, environment
from tools.file_lock import file_lock

VENV = ROOT / ".venv"
VENV_PYTHON = VENV / "bin" / "python"
STAMP = VENV / "mockdriver-environment.json"
LEVELS = ("run", "dev")  # each holds all of the one before
PROTO_FILES = sorted(
    str(file.relative_to(ROOT))
    for pattern in ("*_spec/**/*.proto", "mockdriver/**/*.proto")
    for file in ROOT.glob(pattern)
)
# What the editable install is made from.
PROJECT_FILES = ("pyproject.toml", "hatch_build.py", *PROTO_FILES)
# What the editable install makes: without these it has to be made again.
PROJECT_RESULTS = (
    *(
        file.replace(".proto", ending)
        for file in PROTO_FILES
        for ending in ("_pb2.py", "_pb2_grpc.py")
    ),
    "mockdriver/client/control_rpcs.py",
    "mockdriver/client/csi_rpcs.py",
    "mockdriver/client/names_of_rpcs.py",
    ".venv/bin/mockdriver",
)


def main(level: str) -> None:
    """Bring .venv to `level`; on a failing command its exit code becomes ours."""
    with file_lock("environment"):
        have = _read_stamp()
        base = {"python": sys.version, "place": str(ROOT)}
        if not _same(have, base) or not _same(have, _packages(have["level"])):
            _make_venv()
            have = {}
        if LEVELS.index(have.get("level", level)) < LEVELS.index(level) or not have:
            _install_packages(level)
            have |= base | _packages(level)
        project = {"project": _digest([ROOT / name for name in PROJECT_FILES])}
        if not _same(have, project) or not _project_is_installed():
            _install_project()
        STAMP.write_text(json.dumps(have | project, indent=1), encoding="utf-8")


def _packages(level: str) -> dict[str, str]:
    return {"level": level, "lock": _digest([_lock(level)])}


def _lock(level: str) -> Path:
    return ROOT / "requirements" / f"{level}.lock"


def _digest(files: list[Path]) -> str:
    total = hashlib.sha256()
    for file in files:
        total.update(hashlib.sha256(file.read_bytes()).digest())
    return total.hexdigest()


def _read_stamp() -> dict[str, str]:
    try:
        stamp: dict[str, str] = json.loads(STAMP.read_text(encoding="utf-8"))
    except (OSError, ValueError):
        return {}
    return stamp if VENV_PYTHON.exists() else {}


def _same(have: dict[str, str], want: dict[str, str]) -> bool:
    return want.items() <= have.items()


def _project_is_installed() -> bool:
    return all((ROOT / name).exists() for name in PROJECT_RESULTS)


def _make_venv() -> None:
    """Start from nothing: a package that left the lock must not linger and hide that it did."""
    print(f"environment: creating .venv with Python {sys.version.split()[0]}", flush=True)
    shutil.rmtree(VENV, ignore_errors=True)
    # A pip of its own takes longer than all the rest. That of this Python will do, if it has one.
    pip = [sys.executable, "-m", "pip", "--python", sys.executable, "--version"]
    has_pip = subprocess.run(pip, capture_output=True, check=False).returncode == 0
    options = ["--without-pip"] if has_pip else []
    if subprocess.run([sys.executable, "-m", "venv", *options, VENV], check=False).returncode != 0:
        sys.exit(
            f"environment: {sys.executable} cannot create a virtual environment: "
            "install its venv module (on Debian: python3-venv)"
        )


def _install_packages(level: str) -> None:
    print(f"environment: installing requirements/{level}.lock", flush=True)
    _pip("install", "--require-hashes", "--requirement", str(_lock(level)))


def _install_project() -> None:
    print("environment: compiling the protos, installing mockdriver (editable)", flush=True)
    # No isolation: the lock holds what the build needs, with hashes.
    _pip("install", "--quiet", "--no-deps", "--no-build-isolation", "--editable", str(ROOT))
    # pip compiles what it copies, but an editable install stays where it is. Where Python may not
    # write bytecode by itself, each start would compile all of it again.
    subprocess.run(
        [VENV_PYTHON, "-m", "compileall", "-q", "mockdriver", "csi_spec", "kubelet_spec"],
        cwd=ROOT,
        check=False,
    )


def _pip(*arguments: str) -> None:
    own = subprocess.run([VENV_PYTHON, "-m", "pip", "--version"], capture_output=True, check=False)
    if own.returncode == 0:
        pip = [str(VENV_PYTHON), "-m", "pip"]
    else:
        pip = [sys.executable, "-m", "pip", "--python", str(VENV_PYTHON)]
    with subprocess.Popen(
        [*pip, *arguments], cwd=ROOT, env=environment(), stdout=subprocess.PIPE, text=True
    ) as process:
        assert process.stdout is not None
        output = _show_progress(process.stdout)
    if process.returncode != 0:
        sys.stderr.writelines(output)
        sys.exit(process.returncode)


def _show_progress(pip_output: Iterable[str]) -> list[str]:
    """Print one short line per package while pip runs, and return pip's full output."""
    lines = []
    for line in pip_output:
        lines.append(line)
        if line.startswith("Collecting "):
            print(f"  downloading {line.split()[1]}", flush=True)
        elif line.startswith("Installing collected packages"):
            print("  unpacking and compiling the packages", flush=True)
    return lines


if __name__ == "__main__":
    if len(sys.argv) != 2 or sys.argv[1] not in LEVELS:
        sys.exit(f"usage: python -m tools.environment {'|'.join(LEVELS)}")
    main(sys.argv[1])
