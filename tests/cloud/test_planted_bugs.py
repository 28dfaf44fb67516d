"""Bugs planted on purpose: the tests of the cloud have to find each of them.

A rule is worth as much as the test that fails without it. Here the test is run with the rule
broken, and its failure is what is asserted.
"""

from __future__ import annotations

from collections.abc import Callable
from typing import Any

import pytest
from hypothesis import Phase, Verbosity, seed, settings
from hypothesis.stateful import run_state_machine_as_test

from mockdriver.cloud import (
    AttachmentState,
    InstanceDescription,
    Operator,
    attaching,
    slots,
)
from mockdriver.cloud.errors import SlotsExhausted
from mockdriver.cloud.store import Store, _Kept
from mockdriver.cloud.tables import Groups, Sums
from tests.cloud.operator_machine import OperatorMachine

Bug = tuple[Any, str, Callable[[Any], Any]]
"""What is changed, its name, and what makes the wrong one of the right one."""

# Failures are neither made smaller nor printed: that one is found is enough.
QUICKLY = settings(
    deadline=None,
    max_examples=100,
    stateful_step_count=40,
    database=None,
    phases=(Phase.generate,),
    report_multiple_bugs=False,
    verbosity=Verbosity.quiet,
)
SEEDS = range(5)
"""A bug that one seed does not find has four more chances."""


def _slots_off_by(number: int) -> Callable[[Any], Any]:
    def refuse(store: Store, instance: Any, disk: Any) -> None:
        type_, users = store.type_of(instance), store.slot_users(instance)
        if type_.slots is not None and users >= type_.slots + number:
            raise SlotsExhausted(instance.id, type_.slots, users)

    return lambda right: refuse


def _uses_no_slot(state: AttachmentState) -> Bug:
    def wrong(right: Any) -> Any:
        def slot_users(self: Store, instance: Any) -> int:
            states = [item.state for item in self.attachments_on(instance.id)]
            return int(right(self, instance)) - states.count(state)

        return slot_users

    return Store, "slot_users", wrong


def _refusing_interfaces(right: Any) -> Any:
    def add(self: Operator, instance: str, *which: Any, **how: Any) -> Any:
        with self._core as store:
            here, type_ = store.instances[instance], store.type_of(store.instances[instance])
            if type_.slots is not None and store.slot_users(here) >= type_.slots:
                raise SlotsExhausted(instance, type_.slots, type_.slots)
        return right(self, instance, *which, **how)

    return add


def _without_force(right: Any) -> Any:
    return lambda *what, **how: right(*what, **{**how, "force": False})


def _nothing(right: Any) -> Any:
    return lambda *_: None


FOR_THE_MACHINE: dict[str, Bug] = {
    "one slot too many is given": (attaching, "_refuse_past_slots", _slots_off_by(1)),
    "one slot is never given": (attaching, "_refuse_past_slots", _slots_off_by(-1)),
    "a full instance reports zero": (slots, "at_least_one", lambda _: lambda limit: max(0, limit)),
    "the report leaves interfaces out": (slots, "interfaces_using_slots", lambda _: lambda *_: 0),
    "interfaces that share nothing are counted": (
        slots,
        "interfaces_using_slots",
        lambda _: lambda type_, number: number,
    ),
    "a boot disk outside the budget is listed": (
        InstanceDescription,
        "attachments_using_slots",
        lambda _: lambda self, type_: self.attachments,
    ),
    "a boot disk outside the budget uses a slot": (
        slots,
        "disks_using_slots",
        lambda _: lambda type_, disks, boot_disks: disks,
    ),
    "what is attaching uses no slot": _uses_no_slot(AttachmentState.ATTACHING),
    "a detached disk comes back": (Store, "remove_attachment", _nothing),
    "an interface is refused on a full instance": (
        Operator,
        "add_network_interfaces",
        _refusing_interfaces,
    ),
    "a snapshot shares what is changed": (
        Groups,
        "_owned",
        lambda _: lambda self, name: self._groups.setdefault(name, {}),
    ),
    "who goes is counted on": (
        Sums,
        "replace",
        lambda right: lambda self, place, _, record: right(self, place, None, record),
    ),
    "a description outlives a change": (_Kept, "replace", _nothing),
    "an attachment does not learn that its disk is a boot disk": (
        Store,
        "change_disk",
        lambda _: lambda self, disk: self.disks.put(disk),
    ),
    "what is refused leaves what it did": (Store, "undo", lambda _: Store.keep),
    "slots are looked at in spite of force": (attaching, "attach", _without_force),
}


def _plant(bug: Bug, patch: pytest.MonkeyPatch) -> None:
    target, name, wrong = bug
    patch.setattr(target, name, wrong(getattr(target, name)))


@pytest.mark.slow
@pytest.mark.parametrize("bug", FOR_THE_MACHINE.values(), ids=list(FOR_THE_MACHINE))
def test_the_state_machine_finds(bug: Bug, monkeypatch: pytest.MonkeyPatch) -> None:
    _plant(bug, monkeypatch)

    def look() -> None:
        for number in SEEDS:
            seeded = seed(number)(type("SeededMachine", (OperatorMachine,), {}))
            run_state_machine_as_test(seeded, settings=QUICKLY)

    with pytest.raises(BaseException):  # noqa: B017, PT011 - any failure of the machine's
        look()
