"""Replaces the volume names in a story's faults with IDs, and locates those that never fired."""

from __future__ import annotations

from collections.abc import Callable, Iterator
from contextlib import contextmanager
from dataclasses import dataclass, field
from typing import Any

from mockdriver.client import ControlError
from mockdriver.message_text import quoted
from mockdriver.play import references
from mockdriver.play.names import Names
from mockdriver.play.references import Reference
from mockdriver.story.load import PlayableScenario
from mockdriver.validation.errors import Diagnostic, format_path


@dataclass
class _Fault:
    """A fault that the scenario or a step added. `origin` is its position in the file."""

    name: str
    origin: Diagnostic
    has_references: bool = False
    unknown: list[Reference] = field(default_factory=list)
    """The volume and snapshot names in the fault that matched no resource when it was added."""


class StoryFaults:
    """The faults that a story added. Faults that other clients added are ignored.

    The server knows which faults have fired, and CheckFaults identifies the others by number.
    """

    def __init__(self, control: Callable[..., Any], names: Names) -> None:
        self._control = control
        self._names = names
        self._by_name: dict[str, _Fault] = {}
        self._by_number: dict[int, _Fault] = {}
        self._listed: set[int] = set()
        """The numbers that CheckFaults has listed so far, for any client's faults."""
        self._unfired: list[_Fault] = []
        """The faults that have not fired, and that the server no longer knows."""
        self._written: dict[tuple[str, Reference], str] = {}
        """The CSI names that were replaced with IDs in faults, keyed by (fault name, ID)."""

    def watch_scenario(self, loaded: PlayableScenario) -> None:
        """Start tracking the faults that the scenario file defines.

        A remote server that kept its own state did not load the scenario, so it may lack some of
        them. Those are later reported as never fired.
        """
        self._listed = {item.number for item in self._check() if item.removed}
        listed = list(self._control("list_faults").faults) if loaded.faults else []
        for model, origin in zip(loaded.faults, loaded.fault_origins, strict=True):
            for index, fault in enumerate(listed):
                is_same = (fault.rpc, fault.cloud_api) == (model.rpc or "", model.cloud_api or "")
                if is_same and model.name in (None, fault.name):
                    self.watch(listed.pop(index), origin)
                    break
            else:
                if model.enabled:
                    name = model.name or model.rpc or model.cloud_api or ""
                    self._unfired.append(_Fault(name, origin))
        self.learn_numbers()

    def watch_all(self, origin: Diagnostic) -> None:
        """Watch the faults of a scenario that a step has loaded."""
        self._by_name.clear()
        for fault in self._control("list_faults").faults:
            self.watch(fault, origin)
        self.learn_numbers()

    def watch(self, fault: Any, origin: Diagnostic, written: Any = None) -> None:
        """Watch an installed fault. `written` is the fault before its names were resolved."""
        watched = self._by_name[fault.name] = _Fault(fault.name, origin)
        for reference in references.in_message(written or fault):
            watched.has_references = True
            self._resolve(fault.name, reference)
            if reference.path[0] == "request" and self._names.problem(reference):
                watched.unknown.append(reference)

    def learn_numbers(self) -> None:
        """Find the server's numbers for the faults that were just added or enabled."""
        for item in self._check():
            if item.number not in self._listed and item.name in self._by_name:
                self._by_number[item.number] = self._by_name[item.name]
            self._listed.add(item.number)

    @contextmanager
    def keeping_results(self) -> Iterator[None]:
        """Remember which faults have fired, across a call that makes the server forget it."""
        before = self._still_unfired(self._by_number)
        yield
        self._by_number = self._still_unfired(before)
        self._unfired += [before[number] for number in before if number not in self._by_number]

    def resolve_names(self) -> None:
        """Put the IDs of new volumes and snapshots into the faults that name them."""
        names = {fault.name for fault in self._by_name.values() if fault.has_references}
        for fault in self._control("list_faults").faults if names else ():
            if fault.name in names:
                self._rebind(fault)

    def never_fired(self) -> Iterator[Diagnostic]:
        unfired = [*self._unfired, *self._still_unfired(self._by_number).values()]
        for watched in sorted(unfired, key=lambda fault: fault.origin.position):
            hints = [
                f"; {format_path(reference.path)}: {problem}"
                for reference in watched.unknown
                if (problem := self._names.problem(reference))
            ]
            text = f"fault {quoted(watched.name)} never fired{''.join(hints)}"
            yield watched.origin._replace(text=text)

    def _check(self) -> Any:
        return self._control("check_faults").unfired

    def _still_unfired(self, faults: dict[int, _Fault]) -> dict[int, _Fault]:
        numbers = {item.number for item in self._check()} if faults else set()
        return {number: fault for number, fault in faults.items() if number in numbers}

    def _resolve(self, fault_name: str, reference: Reference) -> str:
        name = self._written.get((fault_name, reference), reference.value)
        id = self._names.resolve(reference._replace(value=name))
        if id != name:
            self._written[fault_name, reference._replace(value=id)] = name
        return id

    def _rebind(self, fault: Any) -> None:
        updated = references.replace_in_message(fault, lambda item: self._resolve(fault.name, item))
        if updated == fault:
            return
        try:
            self._control("update_fault", fault=updated, keep_counters=True)
        except ControlError as error:
            if error.error != "FaultNotFound":  # the fault may have just expired
                raise
