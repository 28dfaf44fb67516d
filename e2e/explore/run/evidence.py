"""Save the objects, Events and logs of a run. `mockdriver explore` keeps those of a finding."""

from __future__ import annotations

import json
from collections.abc import Iterable, Sequence
from pathlib import Path

import yaml

from cluster.objects.events import event_lines, event_time
from cluster.objects.kinds import EVENT, Json
from e2e.explore.run.current_run import CurrentRun
from e2e.explore.run.run_record import environment_directory, report_directory

VERSIONS = "versions.txt"
"""The file in the environment's directory that describes its programs."""

_OFFSETS = "log-offsets.json"
"""Maps the path of each log to the offset at which the current run's part begins."""


def save_objects(name: str, objects: Sequence[Json]) -> None:
    """Save the objects as NAME.yaml, unless there are none."""
    for item in objects:
        item["metadata"].pop("managedFields", None)
    if objects:
        _save(f"{name}.yaml", yaml.safe_dump_all(objects, sort_keys=False))


def save_events(name: str, run: CurrentRun, objects: Sequence[Json]) -> None:
    """Save the run's Events in its namespace, and those of the cluster-scoped `objects`."""
    events = run.api.all(EVENT, run.namespace)
    if names := {item["metadata"]["name"] for item in objects}:
        others = run.api.all(EVENT, "default")
        events += [event for event in others if event["involvedObject"].get("name") in names]
    lines = event_lines(event for event in events if event_time(event) >= run.started)
    _save(f"{name}.txt", "".join(f"{line}\n" for line in lines))


def save_versions() -> None:
    _save(VERSIONS, (environment_directory() / VERSIONS).read_text(encoding="utf-8"))


def follow_logs(directory: Path, *, whole: Iterable[Path], from_now: Iterable[Path]) -> None:
    """Select the logs that the runs of the environment in `directory` save."""
    offsets = dict.fromkeys(map(str, whole), 0) | {str(log): log.stat().st_size for log in from_now}
    (directory / _OFFSETS).write_text(json.dumps(offsets), encoding="utf-8")


def run_logs() -> dict[Path, bytes]:
    """Return the complete lines that each component has logged since the previous run ended."""
    logs = {}
    for path, offset in _offsets().items():
        with Path(path).open("rb") as file:
            file.seek(offset)
            part = file.read()
        logs[Path(path)] = part[: part.rfind(b"\n") + 1]
    return logs


def save_logs(logs: dict[Path, bytes]) -> None:
    """Save the result of `run_logs`. Whatever follows it belongs to the next run."""
    offsets = _offsets()
    for path, part in logs.items():
        offsets[str(path)] += len(part)
        if part:
            _save(path.name, part.decode(errors="replace"))
    (environment_directory() / _OFFSETS).write_text(json.dumps(offsets), encoding="utf-8")


def _offsets() -> dict[str, int]:
    offsets: dict[str, int] = json.loads((environment_directory() / _OFFSETS).read_bytes())
    return offsets


def _save(name: str, text: str) -> None:
    (report_directory() / "evidence" / name).write_text(text, encoding="utf-8")
