"""Checks that the driver's Hypothesis state machines detect deliberately planted bugs."""

from __future__ import annotations

import time
from collections.abc import Iterator
from contextlib import AbstractContextManager, contextmanager, nullcontext
from typing import Any

import pytest
from hypothesis.stateful import RuleBasedStateMachine

from csi_spec import csi_pb2
from mockdriver.cloud import (
    CallContext,
    CloudApi,
    DiskSnapshot,
    InstanceDescription,
    attaching,
    slots,
)
from mockdriver.cloud.core import CloudCore
from mockdriver.cloud.tables import Table
from mockdriver.driver import new_volumes, snapshots, volume_limits
from mockdriver.driver.in_flight import InFlight, InFlightKey
from mockdriver.driver.node import NodeService
from tests.driver.publish_cycle import PublishCycle
from tests.driver.random_calls import RandomCalls
from tests.planting import Plant, assert_caught_by, patch_attribute


def no_op(*_: object, **__: object) -> None:
    """Replace a check with a no-op."""


# ---------------------------------------------------------------------------- buggy implementations


def attach_checking_slots_first(store: Any, disk: str, instance: str, **call: Any) -> Any:
    """Attach, but check for a free slot before anything else."""
    attaching._check_slots(store, store.instances[instance], store.disks[disk], is_declared=False)
    return _attach(store, disk, instance, **call)


_attach = attaching.attach


def count_all_disks(description: InstanceDescription, type_: Any) -> int:
    """Compute the node-side limit, but also subtract the volumes that the CO published."""
    limit = slots.max_volumes_per_node(type_, len(description.network_interfaces))
    return slots.at_least_one(limit - len(description.attachments))


@contextmanager
def hold_forever(guard: InFlight, key: InFlightKey) -> Iterator[None]:
    """Lock a key and never release it."""
    _held_forever.append(_holding(guard, key))
    _held_forever[-1].__enter__()
    yield


_holding = InFlight.holding
_held_forever: list[AbstractContextManager[None]] = []


def find_nothing(*_: object, **__: object) -> list[object]:
    return []


def remove_in_flight_guard(monkeypatch: pytest.MonkeyPatch) -> None:
    """Disable the per-object locks, and slow snapshot lookups so that two calls overlap."""

    def find_slowly(api: CloudApi, tag: str, value: str, caller: CallContext) -> list[DiskSnapshot]:
        found = find(api, tag, value, caller)
        time.sleep(0.001)
        return found

    find = CloudApi.find_snapshots
    monkeypatch.setattr(CloudApi, "find_snapshots", find_slowly)
    monkeypatch.setattr(InFlight, "holding", lambda guard, key: nullcontext())


def begin_too_early(table: Table[Any, Any], position: int) -> Iterator[tuple[int, Any]]:
    """Start a page one position too early."""
    return _after(table, max(0, position - 1))


_after = Table.after


PUBLISH_CYCLE_BUGS: dict[str, Plant] = {
    "a full node reports a limit of zero": patch_attribute(
        slots, "at_least_one", lambda limit: limit
    ),
    "attach ignores the slot limit": patch_attribute(attaching, "_check_slots", no_op),
    "attach ignores attachments to other nodes": patch_attribute(
        attaching, "_check_other_attachments", no_op
    ),
    "a repeated publish fails on a full node": patch_attribute(
        attaching, "attach", attach_checking_slots_first
    ),
    "the node-side limit subtracts published volumes": patch_attribute(
        volume_limits, "node_side_limit", count_all_disks
    ),
    "adopting an attachment adds no tags": patch_attribute(
        attaching, "adopt", lambda store, attachment, tags, precondition=None: attachment
    ),
    "an in-flight lock is never released": patch_attribute(InFlight, "holding", hold_forever),
}

RANDOM_CALLS_BUGS: dict[str, Plant] = {
    "a repeated CreateSnapshot takes another snapshot": patch_attribute(
        CloudApi, "find_snapshots", find_nothing
    ),
    "concurrent calls with one name take two snapshots": remove_in_flight_guard,
    "a volume does not report its content source": patch_attribute(
        new_volumes, "source_of", lambda disk: csi_pb2.VolumeContentSource()
    ),
    "a volume exceeds the capacity of its zone": patch_attribute(
        CloudCore, "check_capacity", no_op
    ),
    "a snapshot does not report its group": patch_attribute(snapshots, "GROUP_TAG", "another"),
    "an unattached volume can be staged": patch_attribute(NodeService, "_require_usable", no_op),
    "a page repeats the last entry of the previous page": patch_attribute(
        Table, "after", begin_too_early
    ),
}


@pytest.mark.extended_except("limit of zero", "never released", "report its group")
@pytest.mark.slow
@pytest.mark.parametrize(
    ("machine", "bug"),
    [
        *((PublishCycle, bug) for bug in PUBLISH_CYCLE_BUGS),
        *((RandomCalls, bug) for bug in RANDOM_CALLS_BUGS),
    ],
)
def test_state_machine_detects_the_planted_bug(
    machine: type[RuleBasedStateMachine], bug: str, monkeypatch: pytest.MonkeyPatch
) -> None:
    (PUBLISH_CYCLE_BUGS | RANDOM_CALLS_BUGS)[bug](monkeypatch)
    assert_caught_by(machine)
