"""Chooses the faults to inject, from the calls of the run without faults."""

from __future__ import annotations

from collections.abc import Collection, Iterator, Mapping, Sequence
from dataclasses import dataclass, field
from fnmatch import fnmatchcase
from pathlib import Path

from mockdriver.deprecated import forward_names
from mockdriver.explore import report_directory
from mockdriver.explore.kinds import DEFAULT_KINDS, LONGEST_DEADLINE_SECONDS, Injection, Kind
from mockdriver.explore.known_findings import KnownFindings
from mockdriver.explore.problems import Criteria
from mockdriver.explore.run import ExploreError, NothingToInject, Run
from mockdriver.explore.selection import parse_custom

forward_names(globals())


@dataclass(frozen=True)
class Plan:
    """The faults to inject, and the limits of the exploration.

    By default, each of `kinds` is injected into each call of the RPCs that match `rpcs`. If `only`
    is not empty, exactly those injections are run instead. Each is run `repeat` times. `owner`
    identifies the command among others that save their runs in `directory`.
    """

    directory: Path
    owner: str
    criteria: Criteria
    known: KnownFindings = field(default_factory=KnownFindings)
    rpcs: Collection[str] = ("*",)
    kinds: Sequence[Kind] = DEFAULT_KINDS
    only: Sequence[Injection] = ()
    max_runs: int | None = None
    repeat: int = 1
    timeout_seconds: float | None = None
    must_reach: bool = False
    """Whether it is an error if no run reaches its fault."""

    def injections(self, baseline: Run, call_counts: Mapping[str, int]) -> Sequence[Injection]:
        """Return the injections, also beyond `max_runs`. Raises NothingToInject for none."""
        injections = self.only or [
            *self._at_calls(baseline, call_counts),
            *self._custom(baseline.custom_faults),
        ]
        if not injections:
            raise NothingToInject("the command made no call that the selected faults apply to")
        return injections

    def _at_calls(self, baseline: Run, call_counts: Mapping[str, int]) -> Iterator[Injection]:
        for rpc, count in call_counts.items():
            if not any(fnmatchcase(rpc, pattern) for pattern in self.rpcs):
                continue
            deadlines = [c.original.deadline_seconds for c in baseline.calls if c.rpc == rpc]
            kinds = self.kinds
            if rpc == "NodeStageVolume" and call_counts.get("ControllerPublishVolume"):
                # A stage needs a slot only if no publish has attached the disk.
                kinds = [kind for kind in kinds if kind.cloud_change != "fill-node"]
            for position in range(1, count + 1):
                deadline = deadlines[position - 1] if position <= len(deadlines) else 0
                for kind in kinds:
                    if _applies(kind, rpc, position, deadline):
                        yield Injection(rpc, position, kind)

    def _custom(self, names: Sequence[str]) -> list[Injection]:
        kinds = {kind.name: kind for kind in self.kinds}
        try:
            return [injection for name in names if (injection := parse_custom(name, kinds))]
        except ValueError as error:
            raise ExploreError(f"${report_directory.VARIABLE}/faults: {error}") from None


def _applies(kind: Kind, rpc: str, position: int, deadline_seconds: float) -> bool:
    if kind.needs_deadline and not 0 < deadline_seconds <= LONGEST_DEADLINE_SECONDS:
        return False
    return rpc in kind.rpcs and (position == 1 or not kind.every_call)


def require_calls(patterns: Collection[str], called_rpcs: Collection[str]) -> None:
    """Raise NothingToInject if a pattern matches none of the RPCs."""
    for pattern in patterns:
        if not any(fnmatchcase(rpc, pattern) for rpc in called_rpcs):
            raise NothingToInject(
                f"the command made no call that the selected faults apply to: {pattern}"
            )
