"""Groups the violations, warnings and errors in the journal."""

from __future__ import annotations

from collections import Counter, defaultdict
from collections.abc import Iterable, Iterator

from mockdriver.control.diagnostics.call_index import IndexedCall
from mockdriver.control.v1 import diagnostics_pb2 as pb
from mockdriver.journal.explanations import EXPLANATIONS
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
    found: dict[tuple[str, str, str], list[tuple[IndexedCall, str]]] = defaultdict(list)
    for call in calls:
        for kind, name, message in _problems(call):
            found[kind, name, call.entry.rpc if kind == "error" else ""].append((call, message))
    groups = {key: _group(key[0], key[1], occurrences) for key, occurrences in found.items()}
    for tally in merge(tallies):
        kind, name = "violation" if isinstance(tally.rule, Rule) else "warning", tally.rule.value
        dropped = pb.ProblemGroup(kind=kind, name=name, message=str(tally))
        groups.setdefault((kind, name, ""), dropped).count = tally.times
    for group in groups.values():
        group.explanation = EXPLANATIONS.get(group.name, "")
    ordered = sorted(groups.values(), key=lambda item: (_KINDS.index(item.kind), -item.sequence))
    return ordered[:MAX_GROUPS]


def _group(kind: str, name: str, occurrences: list[tuple[IndexedCall, str]]) -> pb.ProblemGroup:
    """Summarize the calls that have one problem. Each comes with its message, oldest first."""
    latest, message = occurrences[-1]
    group = pb.ProblemGroup(
        kind=kind,
        name=name,
        count=len(occurrences),
        rpc=latest.entry.rpc,
        message=message,
        sequence=latest.entry.sequence,
        volume_id=latest.volume,
        node_id=latest.node,
        claim=latest.references.claim,
    )
    # A call can break one rule twice.
    failed = {call.entry.sequence: call.entry for call, _ in occurrences if call.failed}.values()
    if kind == "error":
        group.with_findings = sum(1 for entry in failed if entry.notes or entry.warnings)
    else:
        group.errors.update(Counter(entry.codes[-1] for entry in failed))
    return group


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
            counts.errors_with_findings += call.failed and bool(entry.notes or entry.warnings)
    return dict(nodes)


def _problems(call: IndexedCall) -> Iterator[tuple[str, str, str]]:
    entry = call.entry
    for kind, texts in (("violation", entry.notes), ("warning", entry.warnings)):
        for text in texts:
            name, _, message = text.partition(": ")
            yield (kind, name, message) if message and " " not in name else (kind, "", text)
    if call.failed:
        yield "error", entry.codes[-1], entry.message
