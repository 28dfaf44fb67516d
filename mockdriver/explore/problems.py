"""Finds the leaks, violations, warnings, hangs and failures that a fault caused.

Each run is compared with the baseline, which is the first run without faults.
"""

from __future__ import annotations

from collections import Counter
from collections.abc import Collection, Iterator, Sequence
from dataclasses import dataclass
from enum import StrEnum
from typing import NamedTuple

from mockdriver.control.v1.journal_pb2 import Leak
from mockdriver.explore import own_faults
from mockdriver.explore.call_identity import subject, target
from mockdriver.explore.ignored_responses import DETECTORS
from mockdriver.explore.rpcs import EXPLORED_RPCS, TEARDOWN_RPCS
from mockdriver.explore.run import Run
from mockdriver.journal.violations import Hazard, OptionalCheck, Rule
from mockdriver.message_text import printable

_SHOWN_CHECK_LINES = 5
_SHOWN_OCCURRENCES = 5


class Category(StrEnum):
    LEAK = "leak"
    VIOLATION = "violation"
    HANG = "hang"
    CHECK = "check"
    """The user's --check command failed."""
    REPORTED = "reported"
    """One of the user's commands named a problem in the report directory."""
    CRASH = "crash"
    FAILURE = "failure"
    """The command failed under a fault that any CO should survive."""
    WARNING = "warning"
    UNRETURNED_ID = "unreturned-id"
    """A volume or snapshot remains, but the command failed without ever learning its ID."""


IGNORABLE = (
    *(Category.UNRETURNED_ID, Category.FAILURE, Category.CRASH),
    *(detector.warning for detector in DETECTORS.values()),
)
"""The names that --ignore accepts besides those that the driver knows."""

_SUSPICIOUS = (Category.WARNING, Category.UNRETURNED_ID)


class Problem(NamedTuple):
    """A problem in a run. It omits IDs and paths, so that it can be compared across runs."""

    category: Category
    subject: str = ""
    """The problem's name, the RPC that created the leak, or the check's exit code."""
    rpc: str = ""
    """The RPC at which the driver noticed a violation or warning."""

    def __str__(self) -> str:
        return f"{self.category} {self.subject}".strip()

    @property
    def full_name(self) -> str:
        """The name in a file of known findings, such as "warning no-deadline at CreateVolume"."""
        return f"{self} at {self.rpc}" if self.rpc else str(self)


@dataclass(frozen=True)
class Criteria:
    """What counts as a problem. With `thorough`, the way in which the command ended counts too."""

    strict: bool = False
    thorough: bool = False
    ignored: Collection[str] = ()
    """The categories and warnings to tolerate."""

    def is_finding(self, problems: Sequence[Problem]) -> bool:
        return any(self.strict or problem.category not in _SUSPICIOUS for problem in problems)

    def problems(
        self, run: Run, baseline: Run | None, unreliable: Collection[str] = ()
    ) -> list[Problem]:
        """Return what occurs more often in `run` than in `baseline`, once for each occurrence.

        `unreliable` names problems that the baseline has only sometimes. They excuse nothing.
        """
        counts = Counter(self._all_problems(run, baseline))
        if baseline is not None:
            counts -= Counter(
                usual
                for usual in self._all_problems(baseline, None)
                if str(usual) not in unreliable and usual.full_name not in unreliable
            )
        ignored = {*self.ignored, *(() if baseline or self.thorough else Hazard)}
        if not _could_clean_up(run):  # A test that gives up removes the directory of its targets.
            ignored.add(OptionalCheck.REMOVED_TARGET)
        return sorted(
            problem
            for problem in counts.elements()
            if problem.category is Category.REPORTED
            or ignored.isdisjoint([problem.category, problem.subject])
        )

    def _all_problems(self, run: Run, baseline: Run | None) -> Iterator[Problem]:
        yield from _once_for_each_target(Category.VIOLATION, run.violations, run)
        yield from _once_for_each_target(Category.WARNING, run.warnings, run)
        yield from (_leak_problem(leak, run, baseline) for leak in _blamable_leaks(run))
        yield from (Problem(Category.WARNING, name) for name in run.optional_warnings)
        yield from (Problem(Category.REPORTED, problem.name) for problem in run.reported)
        if run.check is not None and run.check.code != 0:
            yield Problem(Category.CHECK, str(run.check.code or "hang"))
        if ending := self._ending(run):
            yield Problem(ending)

    def _ending(self, run: Run) -> Category | None:
        code, injection = run.exit.code, run.injection
        if code is None:
            return Category.HANG
        if not self.thorough or code == 0:
            return None
        may_be_killed = run.held is not None and run.held.action is not None
        if run.exit.crashed or (code < 0 and not may_be_killed):
            return Category.CRASH
        if injection is None or (
            run.was_reached and injection.is_survivable and not own_faults.is_compounded(run)
        ):
            return Category.FAILURE
        return None


def _once_for_each_target(
    category: Category, names: Collection[str], run: Run
) -> Iterator[Problem]:
    """Count a violation or warning once for each request, however often the CO retried it."""
    targets = {call.sequence: target(call) for call in run.calls}
    for name in names:
        occurrences = [item for item in run.occurrences if item.name == name]
        found = {targets[item.sequence] for item in occurrences if item.sequence in targets}
        # After a tight loop, the journal may no longer have any of the calls.
        rpcs = [rpc for rpc, *_ in found] or {item.rpc for item in occurrences} or [""]
        yield from (Problem(category, name, rpc) for rpc in rpcs)


def _could_clean_up(run: Run) -> bool:
    """Return false if the command timed out, or if a fault obstructed its teardown."""
    if run.exit.code is None:
        return False
    last = next((call for call in reversed(run.calls) if call.rpc in EXPLORED_RPCS), None)
    if run.exit.code and last and last in run.taken and last.rpc in TEARDOWN_RPCS:
        return False
    injection = run.injection
    if injection is None or not run.was_reached or injection.rpc not in TEARDOWN_RPCS:
        return True
    may_leak = "always" if own_faults.is_compounded(run) else injection.kind.may_leak
    return may_leak == "never" or (may_leak == "after-failure" and run.exit.code == 0)


def _blamable_leaks(run: Run) -> list[Leak]:
    """Return the leaks, except those that a fault or the timeout forced on the CO.

    An obstructed teardown does not explain a resource whose ID the CO never learned.
    """
    if not run.leaks or run.exit.code is None:
        return []
    leaks = run.leaks if _could_clean_up(run) else filter(_id_is_unknown, run.leaks)
    return own_faults.without_arranged(leaks, run)


def _id_is_unknown(leak: Leak) -> bool:
    # A CO cannot delete a volume or snapshot whose ID it never received. It can always undo a
    # failed attach or mount, because its own request named the volume and the node.
    return leak.kind in ("volume", "snapshot") and not leak.acknowledged


def _leak_problem(leak: Leak, run: Run, baseline: Run | None) -> Problem:
    # A test also fails when its own leak check does, so a failure alone does not show that the CO
    # gave up.
    if _id_is_unknown(leak) and run.exit.code and not _was_renamed(leak, run, baseline):
        return Problem(Category.UNRETURNED_ID, leak.rpc)
    return Problem(Category.LEAK, leak.rpc)


def _was_renamed(leak: Leak, run: Run, baseline: Run | None) -> bool:
    """Return whether the CO retried the call that created a leak under a new name, with success.

    A later call with another name may also be for the next volume. It is a retry only if the CO
    used more names than it does without faults.
    """
    calls = [call for call in run.calls if call.rpc == leak.rpc]
    usual = {subject(call) for call in (baseline or run).calls if call.rpc == leak.rpc}
    has_succeeded = any(call.code == "OK" and call.sequence > leak.sequence for call in calls)
    return has_succeeded and len(set(map(subject, calls))) > len(usual)


def continues_teardown(rpc: str, problems: Sequence[Problem]) -> bool:
    """Return whether a fault on `rpc` showed that the CO goes on after a failed teardown call.

    That one bug causes different problems for each step of the teardown.
    """
    symptoms = (Rule.TEARDOWN_ORDER, Hazard.DELETE_IN_USE)
    consequences = (Category.LEAK, Category.VIOLATION, Category.WARNING, Category.FAILURE)
    return (
        rpc in TEARDOWN_RPCS
        and any(problem.subject in symptoms for problem in problems)
        and all(problem.category in consequences for problem in problems)
    )


def without_rpcs(problems: Sequence[Problem]) -> list[Problem]:
    """Return each problem once, even if it occurred at several RPCs."""
    return list(dict.fromkeys(problem._replace(rpc="") for problem in problems))


def explain(problems: Sequence[Problem], run: Run, baseline: Run | None) -> list[str]:
    """Describe each problem, and then the call that was held, if any."""
    details = []
    for problem in without_rpcs(problems):
        texts = list(_occurrences(problem, run, baseline))
        details += [f"{problem.category}: {printable(text)}" for text in texts[:_SHOWN_OCCURRENCES]]
        if len(texts) > _SHOWN_OCCURRENCES:
            details[-1] += f"; and {len(texts) - _SHOWN_OCCURRENCES} more"
    for call in run.calls:
        if run.held is not None and call.sequence == run.held.sequence:
            result = printable(f"{call.code} {call.message}".strip())
            details.append(f"held: call {call.sequence}, {call.rpc}: {result}")
    return details


def _occurrences(problem: Problem, run: Run, baseline: Run | None) -> Iterator[str]:
    match problem.category:
        case Category.LEAK | Category.UNRETURNED_ID:
            for leak in _blamable_leaks(run):
                if _leak_problem(leak, run, baseline) == problem:
                    yield leak.description
        case Category.REPORTED:
            for name, description in run.reported:
                if name == problem.subject:
                    yield f"{name}: {description}" if description else name
        case Category.CHECK if run.check is not None:
            last_lines = " | ".join(run.check.output.strip().splitlines()[-_SHOWN_CHECK_LINES:])
            yield f"the check {run.check}" + (f": {last_lines}" if last_lines else "")
        case Category.CRASH | Category.FAILURE:
            where = [f"; the fault was at call {c.sequence}, {c.rpc}" for c in run.faulted[:1]]
            yield "".join([f"the command {run.exit}", *where])
        case Category.HANG:
            last = ", ".join(f"call {call.sequence}, {call.rpc}" for call in run.calls[-1:])
            yield f"the command {run.exit}; last: {last or 'no call'}"
        case _:
            by_rpc: dict[str, str] = {}
            for item in (item for item in run.occurrences if item.name == problem.subject):
                at = f"call {item.sequence}, {item.rpc}"
                words = (item.name, at) if item.name in list(OptionalCheck) else (at, item.name)
                by_rpc.setdefault(item.rpc, ": ".join([*words, item.detail]))
            yield from by_rpc.values() or [
                run.optional_warnings.get(problem.subject, problem.subject)
            ]
