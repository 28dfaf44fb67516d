"""Count a run's repeated and rejected requests, so that two builds can be compared under faults."""

from __future__ import annotations

import json
import os
import re
from collections import Counter
from collections.abc import Mapping
from pathlib import Path

from e2e.explore.run import components
from e2e.explore.run.current_run import CurrentRun
from e2e.explore.run.facts import without_ids
from e2e.explore.run.run_record import current_fault, faulted_components, run_record
from mockdriver.explore.call_identity import target
from mockdriver.explore.kinds import run_name

FILE_VARIABLE = "MOCKDRIVER_E2E_ATTEMPTS"
"""Names a file that gets a line for each run. Without it, nothing is recorded."""

_GENERATED_NAME = re.compile(r"[\w-]+-ID\b")
"""The prefixes of names vary by workload, but one rerun of the pinned build must serve for all."""


def record(run: CurrentRun, api_requests: Mapping[str, int], api_errors: Mapping[str, int]) -> None:
    """Save the tested sidecars' highest count of each request and API error for one object."""
    if FILE_VARIABLE not in os.environ:
        return
    counts = list(api_errors.items())
    with run_record() as state:
        # The retries of a step that cannot finish show only how long the workload waited.
        if not state.has_given_up:
            calls = Counter(map(target, run.calls())).items()
            counts += [(f"{components.callers(rpc)[0]} {rpc}", count) for (rpc, *_), count in calls]
            counts += api_requests.items()
    highest = Counter[str]()
    for request, count in counts:
        if request.partition(" ")[0] in faulted_components():
            general = _GENERATED_NAME.sub("NAME", without_ids(request, run.namespace))
            highest[general] = max(highest[general], count)
    with Path(os.environ[FILE_VARIABLE]).open("a", encoding="utf-8") as file:
        file.write(json.dumps([current_fault() or run_name(None), highest]) + "\n")


def read(file: Path) -> list[tuple[str, Counter[str]]]:
    """Return the fault and the counts of each run."""
    lines = file.read_text("utf-8").splitlines() if file.exists() else []
    return [(fault, Counter(counts)) for fault, counts in map(json.loads, lines)]
