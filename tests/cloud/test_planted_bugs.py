"""Bugs planted on purpose: the tests of the cloud have to find each of them.

A rule is worth as much as the test that fails without it. Here the test is run with the rule
broken, and its failure is what is asserted.
"""

from __future__ import annotations

from collections.abc import Callable
from contextlib import nullcontext
from dataclasses import replace
from functools import partial
from math import inf
from typing import Any

import pytest
from hypothesis import Phase, Verbosity, seed, settings
from hypothesis.stateful import run_state_machine_as_test

from mockdriver.cloud import (
    AttachmentState,
    CallContext,
    InstanceDescription,
    Operator,
    Quota,
    Transition,
    attaching,
    slots,
)
from mockdriver.cloud.core import CloudCore
from mockdriver.cloud.errors import AlreadyAttached, SlotsExhausted
from mockdriver.cloud.quotas import Meter
from mockdriver.cloud.resources import NO_TAGS
from mockdriver.cloud.store import Store, _Kept
from mockdriver.cloud.tables import Groups, Sums
from mockdriver.cloud.transitions import Pending
from tests.cloud import test_attachments as attachments
from tests.cloud import test_cloud_snapshots as snapshots
from tests.cloud import test_instances as instances
from tests.cloud import test_operator as operator
from tests.cloud import test_order_of_refusals as refusals
from tests.cloud import test_quotas as quotas
from tests.cloud import test_races as races
from tests.cloud import test_slot_rules as slot_rules
from tests.cloud import test_transitions as transitions
from tests.cloud import test_waiting as waiting
from tests.cloud.operator_machine import OperatorMachine
from tests.cloud.small_region import Console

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


def _reads_off_by(number: int) -> Bug:
    def wrong(right: Any) -> Any:
        def begin(self: Transition, now_seconds: float) -> Any:
            return right(replace(self, after_reads=(self.after_reads or 0) + number), now_seconds)

        return begin

    return Transition, "begin", wrong


def _overflowing(right: Any) -> Any:
    def take(self: Meter, quota: Quota, now_seconds: float) -> bool:
        if quota.burst is None:
            return True
        self.tokens = quota.burst if self.tokens == inf else self.tokens
        self.tokens += (now_seconds - self.filled_seconds) * (quota.per_second or 0) - 1
        self.filled_seconds = now_seconds
        return self.tokens >= 0

    return take


def _prepared_again(right: Any) -> Any:
    """A change between the look and the wait is forgotten."""

    def wait(self: CallContext, until_seconds: float | None) -> None:
        self.prepare()
        right(self, until_seconds)

    return wait


def _unlocked(right: Any) -> Any:
    def enter(self: CloudCore) -> Any:
        self.lock = nullcontext()
        return right(self)

    return enter


def _numbered_anew(right: Any) -> Any:
    def add_attachment(self: Store, *arguments: Any) -> Any:
        self.attachments.last_place = len(self.attachments)
        return right(self, *arguments)

    return add_attachment


def _reading(right: Any) -> Any:
    def look(self: Console, instance: str) -> Any:
        for item in right(self, instance):
            attaching.read(self._core.store, item)
        return right(self, instance)

    return look


def _slots_first(right: Any) -> Any:
    def refuse(store: Store, disk: Any, instance: Any, judge: Any) -> None:
        attaching._refuse_past_slots(store, instance, disk)
        right(store, disk, instance, judge)

    return refuse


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


FOR_ONE_RULE: dict[str, tuple[Bug, Callable[[], None]]] = {
    "nothing ends by the clock": (
        (attaching, "settle", _nothing),
        slot_rules.test_a_slot_is_free_once_a_timed_detach_has_ended_though_nobody_looked,
    ),
    "a number is given again": (
        (Store, "add_attachment", _numbered_anew),
        partial(
            attachments.test_the_number_of_a_detached_attachment_is_never_given_again,
            attachments.two_instances(),
        ),
    ),
    "a number is given again after a restore": (
        (Store, "continue_numbering_from", _nothing),
        partial(
            snapshots.test_numbers_and_places_go_on_but_disks_get_the_same_ids_again,
            snapshots.an_instance_with_disks(),
        ),
    ),
    "a restore forgets what is under way": (
        (Pending, "later", lambda _: lambda self, _: self),
        lambda: snapshots.test_a_transition_has_as_long_to_go_as_it_had(
            snapshots.an_instance_with_disks()
        ),
    ),
    "force cannot detach a boot disk": (
        (CloudCore, "detach", _without_force),
        lambda: operator.test_a_boot_disk_is_detached_and_can_come_back(operator.two_instances()),
    ),
    "what is detaching uses no slot": (
        _uses_no_slot(AttachmentState.DETACHING),
        partial(
            slot_rules.test_an_attachment_in_any_state_uses_its_slot_and_is_listed,
            AttachmentState.DETACHING,
        ),
    ),
    "tagged attachments are adopted too": (
        (
            AlreadyAttached,
            "__init__",
            lambda right: lambda self, item: right(self, replace(item, tags=NO_TAGS)),
        ),
        partial(
            attachments.test_an_attach_by_the_api_leaves_the_tags_of_a_tagged_attachment_alone,
            attachments.two_instances(),
        ),
    ),
    "slots are looked at first": (
        (attaching, "_refuse_elsewhere", _slots_first),
        refusals.test_all_reasons_that_can_apply_at_once_are_answered_in_order,
    ),
    "a failed instance leaves its boot disk behind": (
        (Store, "undo", lambda _: Store.keep),
        partial(
            instances.test_an_instance_is_added_whole_or_not_at_all,
            instances.add_an_instance_without_a_slot_for_its_boot_disk,
            SlotsExhausted,
        ),
    ),
    "the last read shows the end already": (
        _reads_off_by(-1),
        partial(transitions.test_each_of_n_reads_shows_it_under_way, "detaching", "disk", 3),
    ),
    "one read too many is needed": (
        _reads_off_by(1),
        partial(transitions.test_each_of_n_reads_shows_it_under_way, "attaching", "instance", 3),
    ),
    "a look of the operator is a read": (
        (Console, "attachments", _reading),
        transitions.test_looks_of_the_operator_are_no_reads,
    ),
    "the bucket overflows": (
        (Meter, "take", _overflowing),
        quotas.test_tokens_never_exceed_the_burst,
    ),
    "nobody is woken": (
        (CloudCore, "wake_watchers", _nothing),
        partial(waiting.test_a_release_ends_every_wait_for_a_held_attach, 1),
    ),
    "the last read wakes nobody": (
        (CloudCore, "read", lambda _: lambda self, item: attaching.read(self.store, item)),
        partial(waiting.test_the_last_read_ends_every_wait, 3),
    ),
    "the look comes before the preparation": (
        (CallContext, "wait", _prepared_again),
        partial(waiting.test_a_release_ends_every_wait_for_a_held_attach, 1),
    ),
    "the lock keeps nobody out": (
        (CloudCore, "__enter__", _unlocked),
        partial(races.test_of_twelve_attaches_as_many_succeed_as_there_are_free_slots, 4, Quota()),
    ),
}


@pytest.mark.parametrize(("bug", "rule"), FOR_ONE_RULE.values(), ids=list(FOR_ONE_RULE))
def test_the_test_of_the_rule_finds(
    bug: Bug, rule: Callable[[], None], monkeypatch: pytest.MonkeyPatch
) -> None:
    rule()
    _plant(bug, monkeypatch)
    with pytest.raises(BaseException):  # noqa: B017, PT011 - any failure of the rule's
        rule()
