"""Tracks a story's faults: replaces volume names in them with IDs, and records which fired."""

from __future__ import annotations

import re
from collections.abc import Callable, Iterator
from dataclasses import dataclass, field
from typing import Any

from mockdriver.client import ControlError
from mockdriver.durations import format_duration, parse_duration
from mockdriver.message_text import quoted
from mockdriver.play import references
from mockdriver.play.names import Names
from mockdriver.play.references import Reference
from mockdriver.story.load import PlayableScenario
from mockdriver.validation.errors import Diagnostic, format_path

_MIN_LIFETIME_SECONDS = 0.001


@dataclass
class _Fault:
    """A fault that the scenario or a step added. `origin` is its position in the file."""

    name: str
    origin: Diagnostic
    installed_at: float = 0.0
    was_enabled: bool = False
    has_fired: bool = False
    unknown: list[Reference] = field(default_factory=list)
    """The volume and snapshot names in the fault that matched no resource when it was added."""


class StoryFaults:
    """The faults that a story added. Faults that other clients added are ignored."""

    def __init__(self, control: Callable[..., Any], names: Names) -> None:
        self._control = control
        self._names = names
        self._all: list[_Fault] = []
        self._by_name: dict[str, _Fault] = {}
        self._installed: dict[str, _Fault] = {}
        self._written: dict[tuple[str, Reference], str] = {}
        """The CSI names that were replaced with IDs in faults, keyed by (fault name, ID)."""

    def watch_scenario(self, loaded: PlayableScenario) -> None:
        """Start tracking the faults that the scenario file defines.

        A remote server that kept its own state did not load the scenario, so it may lack some of
        them. Those are later reported as never fired.
        """
        listed = list(self._control("list_faults").faults) if loaded.faults else []
        for model, origin in zip(loaded.faults, loaded.fault_origins, strict=True):
            for index, fault in enumerate(listed):
                is_same = (fault.rpc, fault.cloud_api) == (model.rpc or "", model.cloud_api or "")
                if is_same and model.name in (None, fault.name):
                    self.watch(listed.pop(index), origin)
                    break
            else:
                name = model.name or model.rpc or model.cloud_api or ""
                self._all.append(_Fault(name, origin, was_enabled=model.enabled))

    def watch_all(self, origin: Diagnostic) -> None:
        """Watch the faults of a scenario that a step has loaded."""
        self._by_name.clear()
        self._installed.clear()
        for fault in self._control("list_faults").faults:
            self.watch(fault, origin)

    def watch(self, fault: Any, origin: Diagnostic, written: Any = None) -> None:
        """Watch an installed fault. `written` is the fault before its names were resolved."""
        watched = _Fault(fault.name, origin, self._now(), was_enabled=fault.enabled)
        for reference in references.in_message(written or fault):
            self._resolve(fault.name, reference)
            if reference.path[0] == "request" and self._names.problem(reference):
                watched.unknown.append(reference)
        if not fault.optional:
            self._all.append(watched)
        self._by_name[fault.name] = self._installed[fault.name] = watched

    def on_faults_restored(self) -> None:
        """Handle a reset or a snapshot restore, which reinstalls faults with new lifetimes."""
        now = self._now()
        self._installed = dict(self._by_name)
        for watched in self._installed.values():
            watched.installed_at = now

    def update(self) -> None:
        """Record which faults fired, and put the IDs of new volumes and snapshots into faults."""
        if not self._installed:
            return
        listed = {fault.name: fault for fault in self._control("list_faults").faults}
        for name, watched in list(self._installed.items()):
            if fault := listed.get(name):
                watched.was_enabled |= fault.enabled
                watched.has_fired |= fault.acted > 0
                self._rebind(watched, fault)
                continue
            del self._installed[name]
            if not watched.has_fired:  # the fault may have fired and expired within one step
                pattern = re.sub(r"[*?\\]", r"\\\g<0>", name)
                calls = self._control("list_calls", filter={"fault": pattern}, limit=1).calls
                watched.has_fired = bool(calls) and self._is_only_one_named(name)

    def never_fired(self) -> Iterator[Diagnostic]:
        for watched in self._all:
            if watched.was_enabled and not watched.has_fired:
                hints = [
                    f"; {format_path(reference.path)}: {problem}"
                    for reference in watched.unknown
                    if (problem := self._names.problem(reference))
                ]
                text = f"fault {quoted(watched.name)} never fired{''.join(hints)}"
                yield watched.origin._replace(text=text)

    def _is_only_one_named(self, name: str) -> bool:
        """Return True unless an earlier fault with this name has fired.

        The journal records only a fault's name, so its entries could belong to that earlier fault.
        """
        return not any(item.name == name and item.has_fired for item in self._all)

    def _resolve(self, fault_name: str, reference: Reference) -> str:
        name = self._written.get((fault_name, reference), reference.value)
        id = self._names.resolve(reference._replace(value=name))
        if id != name:
            self._written[fault_name, reference._replace(value=id)] = name
        return id

    def _rebind(self, watched: _Fault, fault: Any) -> None:
        """Update a fault whose volume or snapshot names now resolve to different IDs.

        The fault keeps its remaining `times` and its remaining lifetime.
        """
        updated = references.replace_in_message(fault, lambda item: self._resolve(fault.name, item))
        if updated == fault or 0 < fault.times <= fault.acted:
            return
        if fault.times:
            updated.times -= fault.acted
        now = self._now()
        if fault.lifetime:
            remaining = (parse_duration(fault.lifetime) or 0.0) - (now - watched.installed_at)
            updated.lifetime = format_duration(max(remaining, _MIN_LIFETIME_SECONDS))
        watched.installed_at = now
        try:
            self._control("update_fault", fault=updated)
        except ControlError as error:
            if error.error != "FaultNotFound":  # the fault may have just expired
                raise

    def _now(self) -> float:
        return float(self._control("get_clock").seconds)
