"""Groups the violations, warnings and errors in the journal."""

from __future__ import annotations

from collections import Counter, defaultdict
from collections.abc import Iterable, Iterator

from mockdriver.cloud.store import Store
from mockdriver.control.diagnostics.call_index import IndexedCall
from mockdriver.control.v1 import diagnostics_pb2 as pb
from mockdriver.driver.new_volumes import KUBERNETES_PREFIX, parameters_of
from mockdriver.journal.violations import Rule, Violations, merge

MAX_GROUPS = 100
_KINDS = ("violation", "warning", "error")


def group_problems(
    calls: Iterable[IndexedCall], tallies: Iterable[Violations]
) -> list[pb.ProblemGroup]:
    """Return groups of equal problems: first violations, then warnings, then errors.

    `tallies` are the journal's running totals for each rule. They supply the counts of violations
    and warnings, because they include calls that the journal has since dropped.
    """
    counts = Counter[tuple[str, str, str]]()
    latest: dict[tuple[str, str, str], tuple[IndexedCall, str]] = {}
    for call in calls:
        for kind, name, message in _problems(call):
            key = (kind, name, call.entry.rpc if kind == "error" else "")
            counts[key] += 1
            latest[key] = call, message
    groups = {
        key: pb.ProblemGroup(
            kind=key[0],
            name=key[1],
            count=counts[key],
            rpc=call.entry.rpc,
            message=message,
            sequence=call.entry.sequence,
            volume_id=call.volume,
            node_id=call.node,
        )
        for key, (call, message) in latest.items()
    }
    for tally in merge(tallies):
        kind, name = "violation" if isinstance(tally.rule, Rule) else "warning", tally.rule.value
        dropped = pb.ProblemGroup(kind=kind, name=name, message=str(tally))
        groups.setdefault((kind, name, ""), dropped).count = tally.times
    ordered = sorted(groups.values(), key=lambda item: (_KINDS.index(item.kind), -item.sequence))
    return ordered[:MAX_GROUPS]


def problems_by_node(calls: Iterable[IndexedCall]) -> dict[str, pb.NodeProblems]:
    """Count the violations, warnings and errors of the calls that concern each node."""
    nodes: dict[str, pb.NodeProblems] = defaultdict(pb.NodeProblems)
    for call in calls:
        entry = call.entry
        if call.node and (call.failed or entry.notes or entry.warnings):
            counts = nodes[call.node]
            counts.violations += len(entry.notes)
            counts.warnings += len(entry.warnings)
            counts.errors += call.failed
    return dict(nodes)


def claim_of(volume_id: str, store: Store) -> str:
    """Return the `namespace/name` of the PVC in a volume's parameters, or an empty string."""
    disk = store.disks.get(volume_id)
    parameters = None if disk is None else parameters_of(disk)
    if not isinstance(parameters, dict):
        return ""
    parts = (parameters.get(f"{KUBERNETES_PREFIX}pvc/{key}") for key in ("namespace", "name"))
    return "/".join(part for part in parts if part and isinstance(part, str))


def _problems(call: IndexedCall) -> Iterator[tuple[str, str, str]]:
    entry = call.entry
    for kind, texts in (("violation", entry.notes), ("warning", entry.warnings)):
        for text in texts:
            name, _, message = text.partition(": ")
            yield (kind, name, message) if message and " " not in name else (kind, "", text)
    if call.failed:
        yield "error", entry.codes[-1], entry.message
