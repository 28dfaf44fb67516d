"""What the user has asked `make explore` to do."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from dataclasses import dataclass
from pathlib import Path

from cluster.programs import Programs
from e2e.explore.families.family import Family
from e2e.explore.supervisor.reproduction import reproduce_option
from e2e.explore.supervisor.source_tree import SourceTree
from e2e.explore.workloads.definition import Workload

KNOWN_FINDINGS = Path(__file__).parent.parent / "known-findings.yaml"


@dataclass(frozen=True)
class Request:
    programs: Programs
    source: SourceTree
    workloads: Sequence[Workload]
    families: Mapping[Family, Sequence[Workload]]
    """The workloads that get the faults of each family."""
    findings: Path
    explore_options: Sequence[str]
    """The options after `--`."""
    setup_options: Sequence[str]
    """The options before `--` that a reproduce command must repeat."""
    has_nomad: bool
    is_gate: bool
    """Whether to judge the user's build of a component against the pinned one."""
    uses_known: bool
    fails_on_difference: bool

    def options(self, name: str, family: Family) -> list[str]:
        """Return a workload's `explore_options`, with the known findings and reproduce command."""
        given = {option.partition("=")[0] for option in self.explore_options}
        uses_file = self.uses_known and not given & {"--known", "--write-known"}
        known = [f"--known={KNOWN_FINDINGS}"] if uses_file else []
        arguments = [name, *family.options, *self.setup_options]
        return [*known, reproduce_option(arguments, self.explore_options), *self.explore_options]
