"""Describe a run as a set of facts, so that the runs of two builds can be compared.

A fact is a line without IDs or times, such as `request CreateVolume.parameters.type = "fast"`.
"""

from __future__ import annotations

import json
import os
import re
import time
import uuid
from collections import Counter
from collections.abc import Iterable, Iterator, Mapping
from pathlib import Path

from cluster.objects.events import event_time
from cluster.objects.kinds import CAPACITY, EVENT, POD
from e2e.explore.run import components, foreign_metadata
from e2e.explore.run.current_run import CurrentRun
from e2e.explore.run.run_record import current_fault, faulted_components, run_record
from mockdriver.client import Call
from mockdriver.explore.call_identity import created_ids, subject

DIRECTORY_VARIABLE = "MOCKDRIVER_E2E_FACTS"
"""Names a directory that gets a file for each run. Without it, no facts are recorded."""

_SETTLING_SECONDS = 0.5
"""How long controllers get for the writes that follow the state that a step awaited."""

_IGNORED_FIELDS = {"managedFields", "resourceVersion", "generation", "starting_token"}
_VARYING_FIELD = re.compile(r"[tT]ime(stamp)?$|Identity$")
"""The fields of which only the presence is a fact."""
_ID = re.compile(r"(?<=-)([0-9a-f]{6}-)?[0-9a-f]{8,}")
_UID = re.compile(r"[0-9a-f]{8}(-[0-9a-f]{4}){3}-[0-9a-f]{12}|\d{4}-\d\d-\d\d[-\d.]*")

_POLLING_RPCS = re.compile("Probe|GetPlugin|Capabilities|Node|ListVolumes")
"""Whether a run has these calls depends on when it starts."""


def note_objects(run: CurrentRun, moment: str) -> None:
    """Record the run's objects. `moment` says when, as in "at the end"."""
    if not _is_recording():
        return
    time.sleep(_SETTLING_SECONDS)
    for item in [*run.objects(), *run.objects_of(CAPACITY)]:
        if item["metadata"].get("generateName"):
            del item["metadata"]["name"]
        if item["kind"] != POD.name:
            _note(flatten(f"object {moment}: {item['kind']}", item))


def finish(run: CurrentRun, api_requests: Iterable[str]) -> None:
    """Record the run's requests and Warning Events, and save all of its facts."""
    if not _is_recording():
        return
    for call in run.all_calls():
        if not _POLLING_RPCS.search(call.rpc):
            _note(flatten(f"request {call.rpc}", call.request))
    done = Counter(
        (call.rpc, str(sorted(flatten("", call.request))))
        for call in run.calls()
        if call.code == "OK" and components.callers(call.rpc)[0] in faulted_components()
    )
    _note((f"repeat of a successful {rpc}" for (rpc, _), count in done.items() if count > 1))
    writes = [key for key in api_requests if " GET " not in key and CAPACITY.plural not in key]
    _note(f"write {key}" for key in writes)
    _note(_warnings(run))
    with run_record() as record:
        names = stable_names(record.identities, run.calls())
    lines = comparable(_notes().read_text("utf-8").splitlines(), names, run.namespace)
    file = Path(os.environ[DIRECTORY_VARIABLE], f"{uuid.uuid4().hex}.txt")
    file.write_text("".join(f"{line}\n" for line in lines), encoding="utf-8")


def _is_recording() -> bool:
    # A run with foreign metadata counts as one without faults, because it must end the same.
    return DIRECTORY_VARIABLE in os.environ and current_fault() in ("", foreign_metadata.FAULT)


def stable_names(
    identities: Iterable[tuple[str, str, str]], calls: Iterable[Call]
) -> dict[str, str]:
    """Return what replaces each generated name or ID, in the order of replacement.

    For example, the workload's second pod is `Pod-2` in every run.
    """
    names = {}
    for call in calls:
        if id := next(created_ids(call), None):
            names[id] = f"id-of-{subject(call)}"
    counts = Counter[str]()
    for kind, name, uid in identities:
        counts[kind] += 1
        names[name] = f"{kind}-{counts[kind]}"
        names[uid] = f"uid-of-{names[name]}"
    return names


def comparable(facts: Iterable[str], names: Mapping[str, str], environment: str) -> Iterator[str]:
    """Yield the facts with stable names. Of the remaining IDs, only their number is a fact."""
    text = "\n".join(fact for fact in facts if foreign_metadata.KEY_PREFIX not in fact)
    for generated, stable in names.items():
        text = text.replace(generated, stable)
    variants = Counter(without_ids(fact, environment) for fact in set(text.splitlines()))
    for fact, count in sorted(variants.items()):
        yield fact
        if count > 1:
            yield f"{count} different IDs in {fact}"


def flatten(path: str, value: object) -> Iterator[str]:
    """Yield a fact for each scalar, and one for each topology. The order of a list is no fact."""
    if isinstance(value, dict) and value and not path.endswith(".segments"):
        for key, child in value.items():
            if key not in _IGNORED_FIELDS:
                yield from flatten(f"{path}.{key}", child)
    elif isinstance(value, list):
        if path.startswith("request "):  # Otherwise, one complete list would hide a partial one.
            yield f"{path} has the length {len(value)}"
        for child in value:
            yield from flatten(path, child)
    elif value is not None and _VARYING_FIELD.search(path):
        yield f"{path} is set"
    elif value is not None:
        yield f"{path} = {json.dumps(value, sort_keys=True)}"


def without_ids(fact: str, environment: str) -> str:
    return _ID.sub("ID", _UID.sub("ID", fact.replace(environment, "mock")))


def _warnings(run: CurrentRun) -> Iterator[str]:
    """Yield the Warning Events. Those of cluster-scoped objects are in the namespace `default`."""
    own = re.compile(rf"\b{run.namespace}\b")
    for namespace in (run.namespace, "default"):
        path = f"{EVENT.path(namespace)}?fieldSelector=type=Warning"
        for event in run.api.request("GET", path).json()["items"]:
            kind = event["involvedObject"]["kind"]
            if kind != POD.name and event_time(event) >= run.started and own.search(str(event)):
                yield f"Warning Event of a {kind}: {event['reason']}"


def _notes() -> Path:
    return Path(os.environ["MOCKDRIVER_RUN_DIRECTORY"], "facts.txt")


def _note(facts: Iterable[str]) -> None:
    with _notes().open("a", encoding="utf-8") as file:
        file.writelines(f"{fact}\n" for fact in facts)
