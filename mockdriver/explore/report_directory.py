"""Reads what the user's commands wrote to $MOCKDRIVER_RUN_REPORT during a run.

The driver sees only CSI calls. Through this directory, the commands tell `explore` about the rest:

* `problems` has a line `NAME: description` for each problem.
* `faults` has the name of each fault that the command can inject itself.
* `reached` exists if the command injected the run's fault.
* `evidence/` has files to save with a finding.
"""

from __future__ import annotations

import os
import re
from itertools import islice
from pathlib import Path
from typing import NamedTuple

from mockdriver.validation.errors import not_allowed

VARIABLE = "MOCKDRIVER_RUN_REPORT"

MAX_LIST_BYTES = 1024 * 1024
MAX_EVIDENCE_FILES = 100
MAX_EVIDENCE_BYTES = 4 * 1024 * 1024
"""Only this much of the end of each file is saved."""

_PROBLEM = re.compile(r"([^\s:]{1,200})(?::\s*(.*))?")


class Reported(NamedTuple):
    """A problem that a command reported."""

    name: str
    description: str


class ReportDirectory:
    """The directory of one run. Its methods raise ValueError if a file is invalid."""

    def __init__(self, path: Path) -> None:
        self._path = path
        self._evidence = path / "evidence"
        self._evidence.mkdir(parents=True)
        self.variables = {VARIABLE: str(path)}

    def problems(self) -> list[Reported]:
        problems = []
        for line in self._lines("problems"):
            if not (match := _PROBLEM.fullmatch(line)):
                expected = '"NAME: description", with a name that has no spaces'
                raise ValueError(f"${VARIABLE}/problems: {not_allowed(line, expected)}")
            problems.append(Reported(match[1], match[2] or ""))
        return problems

    def faults(self) -> list[str]:
        return list(dict.fromkeys(self._lines("faults")))

    def was_reached(self) -> bool:
        return (self._path / "reached").exists()

    def evidence(self) -> dict[str, bytes]:
        """Return the content of the evidence files, by their relative paths."""
        paths = (path for path in sorted(self._evidence.rglob("*")) if path.is_file())
        return {
            str(path.relative_to(self._evidence)): _tail(path)
            for path in islice(paths, MAX_EVIDENCE_FILES)
        }

    def _lines(self, name: str) -> list[str]:
        path = self._path / name
        if not path.exists():
            return []
        if not path.is_file() or path.stat().st_size > MAX_LIST_BYTES:
            raise ValueError(f"${VARIABLE}/{name} must be a file of at most 1 MiB")
        lines = path.read_text(encoding="utf-8-sig", errors="replace").split("\n")
        return [line.strip() for line in lines if line.strip()]


def _tail(path: Path) -> bytes:
    with path.open("rb") as file:
        file.seek(max(0, os.fstat(file.fileno()).st_size - MAX_EVIDENCE_BYTES))
        return file.read(MAX_EVIDENCE_BYTES)
