"""Mutation tests: OperatorMachine must detect each bug that these tests patch into the cloud."""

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
from mockdriver.cloud.store import Store, _Cache
from mockdriver.cloud.tables import Groups, Sums
from tests.cloud.operator_machine import OperatorMachine

Bug = tuple[Any, str, Callable[[Any], Any]]
"""The object to patch, its attribute's name, and a function that returns the buggy replacement.

The function receives the attribute's original value.
"""

# Finding a failure is enough, so skip shrinking and reporting.
SETTINGS = settings(
    deadline=None,
    max_examples=100,
    stateful_step_count=40,
    database=None,
    phases=(Phase.generate,),
    report_multiple_bugs=False,
    verbosity=Verbosity.quiet,
)
SEEDS = range(5)
"""Seeds to try in turn until the state machine detects the bug."""


def _slots_off_by(number: int) -> Callable[[Any], Any]:
    def check_slots(store: Store, instance: Any, disk: Any, **_) -> None:
        type_, users = store.type_of(instance), store.slot_users(instance)
        if type_.slots is not None and users >= type_.slots + number:
            raise SlotsExhausted(instance.id, type_.slots, users)

    return lambda original: check_slots


def _uses_no_slot(state: AttachmentState) -> Bug:
    def buggy(original: Any) -> Any:
        def slot_users(self: Store, instance: Any) -> int:
            states = [item.state for item in self.attachments_on(instance.id)]
            return int(original(self, instance)) - states.count(state)

        return slot_users

    return Store, "slot_users", buggy


def _rejecting_interfaces(original: Any) -> Any:
    def add(self: Operator, instance: str, *args: Any, **kwargs: Any) -> Any:
        with self._core as store:
            record, type_ = store.instances[instance], store.type_of(store.instances[instance])
            if type_.slots is not None and store.slot_users(record) >= type_.slots:
                raise SlotsExhausted(instance, type_.slots, type_.slots)
        return original(self, instance, *args, **kwargs)

    return add


def _without_force(original: Any) -> Any:
    return lambda *args, **kwargs: original(*args, **{**kwargs, "force": False})


def _no_op(original: Any) -> Any:
    return lambda *_: None


BUGS: dict[str, Bug] = {
    "slot limit is one too high": (attaching, "_check_slots", _slots_off_by(1)),
    "slot limit is one too low": (attaching, "_check_slots", _slots_off_by(-1)),
    "a full instance reports zero": (slots, "at_least_one", lambda _: lambda limit: max(0, limit)),
    "interfaces are not counted": (slots, "interfaces_using_slots", lambda _: lambda *_: 0),
    "interfaces with dedicated slots are counted": (
        slots,
        "interfaces_using_slots",
        lambda _: lambda type_, number: number,
    ),
    "a slot-exempt boot disk is listed": (
        InstanceDescription,
        "attachments_using_slots",
        lambda _: lambda self, type_: self.attachments,
    ),
    "a slot-exempt boot disk uses a slot": (
        slots,
        "disks_using_slots",
        lambda _: lambda type_, disks, boot_disks: disks,
    ),
    "an attaching disk uses no slot": _uses_no_slot(AttachmentState.ATTACHING),
    "detach does not remove the attachment": (Store, "remove_attachment", _no_op),
    "an interface is rejected on a full instance": (
        Operator,
        "add_network_interfaces",
        _rejecting_interfaces,
    ),
    "index groups are not copied on write": (
        Groups,
        "_writable_group",
        lambda _: lambda self, name: self._groups.setdefault(name, {}),
    ),
    "removed records stay in the totals": (
        Sums,
        "replace",
        lambda original: lambda self, position, _, record: original(self, position, None, record),
    ),
    "cached descriptions are not invalidated": (_Cache, "replace", _no_op),
    "the boot flag is not copied to attachments": (
        Store,
        "change_disk",
        lambda _: lambda self, disk: self.disks.put(disk),
    ),
    "failed changes are not rolled back": (Store, "rollback", lambda _: Store.commit),
    "attach ignores force": (attaching, "attach", _without_force),
}


def _plant(bug: Bug, patch: pytest.MonkeyPatch) -> None:
    target, name, buggy = bug
    patch.setattr(target, name, buggy(getattr(target, name)))


@pytest.mark.extended_except(every=4)
@pytest.mark.slow
@pytest.mark.parametrize("bug", BUGS.values(), ids=list(BUGS))
def test_state_machine_detects_the_planted_bug(bug: Bug, monkeypatch: pytest.MonkeyPatch) -> None:
    _plant(bug, monkeypatch)

    def run_machine() -> None:
        for number in SEEDS:
            seeded = seed(number)(type("SeededMachine", (OperatorMachine,), {}))
            run_state_machine_as_test(seeded, settings=SETTINGS)

    # A bug that lowers the slot limit raises SlotsExhausted instead of failing an assertion,
    # because it already breaks the attach in the state machine's setup.
    with pytest.raises((AssertionError, SlotsExhausted)):
        run_machine()
