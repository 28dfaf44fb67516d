"""Create or update the virtual environment in .venv: `python -m tools.environment run|dev`.

`run` installs the server's dependencies, and `dev` adds the test tools and linters. Every package
comes from a lockfile with hashes. The project is installed in editable mode, which compiles the
protos. Steps that are up to date are skipped, so this is cheap to run before every command.

Standard library only, because this runs before anything is installed.
"""

from __future__ import annotations

import hashlib
import json
import shutil
import subprocess
import sys
from collections.abc import Iterable
from pathlib import Path

from tools.bootstrap import ROOT, environment
from tools.file_lock import file_lock

VENV = ROOT / ".venv"
VENV_PYTHON = VENV / "bin" / "python"
STAMP = VENV / "mockdriver-environment.json"
LEVELS = ("run", "dev")  # each level includes the previous one
PROTO_FILES = sorted(
    str(file.relative_to(ROOT))
    for pattern in ("*_spec/**/*.proto", "mockdriver/**/*.proto")
    for file in ROOT.glob(pattern)
)
# The inputs of the editable install. The install is repeated if any of them changes.
PROJECT_FILES = ("pyproject.toml", "hatch_build.py", "tools/client_generator.py", *PROTO_FILES)
# The outputs of the editable install. The install is repeated if any output is missing.
PROJECT_OUTPUTS = (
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
    """Update .venv to `level`. If pip fails, exit with its exit code."""
    with file_lock("environment"):
        installed = _read_stamp()
        base = {"python": sys.version, "place": str(ROOT)}
        if not _matches(installed, base) or not _matches(installed, _packages(installed["level"])):
            if (VENV / "bin" / "pytest").exists():  # For example, `uv sync` has created it.
                level = "dev"
            _make_venv()
            installed = {}
        if LEVELS.index(installed.get("level", level)) < LEVELS.index(level) or not installed:
            _install_packages(level)
            installed |= base | _packages(level)
        project = {"project": _digest([ROOT / name for name in PROJECT_FILES])}
        if not _matches(installed, project) or not _project_is_installed():
            _install_project()
        STAMP.write_text(json.dumps(installed | project, indent=1), encoding="utf-8")


def _packages(level: str) -> dict[str, str]:
    return {"level": level, "lock": _digest([_lockfile(level)])}


def _lockfile(level: str) -> Path:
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


def _matches(installed: dict[str, str], expected: dict[str, str]) -> bool:
    return expected.items() <= installed.items()


def _project_is_installed() -> bool:
    return all((ROOT / name).exists() for name in PROJECT_OUTPUTS)


def _make_venv() -> None:
    """Recreate .venv, so that a package removed from the lockfile is no longer importable."""
    print(f"environment: creating .venv with Python {sys.version.split()[0]}", flush=True)
    shutil.rmtree(VENV, ignore_errors=True)
    # Installing pip into the venv is the slowest step, so use this Python's pip if it has one.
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
    _pip("install", "--require-hashes", "--requirement", str(_lockfile(level)))


def _install_project() -> None:
    print("environment: compiling the protos, installing mockdriver (editable)", flush=True)
    # Build isolation is off because the lockfile pins the build requirements, with hashes.
    _pip("install", "--quiet", "--no-deps", "--no-build-isolation", "--editable", str(ROOT))
    # pip does not byte-compile an editable install. If Python cannot write bytecode at run time,
    # every start would compile the sources again.
    subprocess.run(
        [VENV_PYTHON, "-m", "compileall", "-q", "mockdriver", "csi_spec", "kubelet_spec"],
        cwd=ROOT,
        check=False,
    )


def pip_command(python: Path) -> list[str]:
    """Return the pip of a virtual environment, or else that of the Python that created it."""
    pip = [str(python), "-m", "pip"]
    if subprocess.run([*pip, "--version"], capture_output=True, check=False).returncode == 0:
        return pip
    return [str(python.resolve()), "-m", "pip", "--python", str(python)]


def _pip(*arguments: str) -> None:
    pip = pip_command(VENV_PYTHON)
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
