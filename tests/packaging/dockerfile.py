"""Parses the Dockerfile and runs its build stage in a directory, without a container engine."""

from __future__ import annotations

import os
import shlex
import shutil
import sys
from dataclasses import dataclass
from pathlib import Path

from tests.packaging.installing import run
from tests.packaging.tree import ROOT, copy_to
from tools.downloads import image_wheels

DOCKERFILE = ROOT / "Dockerfile"


@dataclass(frozen=True)
class Instruction:
    name: str
    text: str


def stages() -> list[list[Instruction]]:
    """Return the instructions of each stage; the first of each is its FROM."""
    found: list[list[Instruction]] = []
    for line in DOCKERFILE.read_text(encoding="utf-8").splitlines():
        if not line.strip() or line.startswith("#"):
            continue
        assert not line.endswith("\\"), "continuation lines are not supported"
        name, _, text = line.partition(" ")
        if name == "FROM":
            found.append([])
        if name != "ARG":
            found[-1].append(Instruction(name, text))
    return found


def arguments_of(stage: list[Instruction], name: str) -> list[str]:
    """Return the arguments of each instruction with this name in a stage."""
    return [instruction.text for instruction in stage if instruction.name == name]


def build(root: Path) -> None:
    """Run the build stage, with `root` as the image's root directory."""
    context, source = copy_to(root / "context"), root / "src"
    (root / "opt").mkdir()
    # Reuse the current virtual environment as /opt/build, because it already has the build tools.
    (root / "opt" / "build").symlink_to(sys.prefix)
    # Do not pass on PYTHONPATH and similar variables.
    inherited = {name: value for name, value in os.environ.items() if not name.startswith("PYTHON")}
    inherited |= {"PIP_NO_INDEX": "1", "PIP_FIND_LINKS": image_wheels().as_uri()}
    for instruction in stages()[0]:
        text = instruction.text.replace("/opt/", f"{root}/opt/")
        match instruction.name:
            case "WORKDIR":
                assert text == "/src"
                source.mkdir()
            case "COPY":
                origin, destination = text.split()
                shutil.copytree(context / origin, source / destination, dirs_exist_ok=True)
            case "RUN" if text.endswith(("/opt/build", "requirements/run.lock")):
                pass
            case "RUN":
                program, *arguments = shlex.split(text.replace(" --no-cache-dir ", " "))
                program = sys.executable if program == "python" else program
                run(program, *arguments, cwd=source, env=inherited)
            case "FROM":
                pass
            case other:
                raise AssertionError(f"{other} is not supported")
