"""Planted bugs: each of them must make a test of the driver fail, or that test tells nothing."""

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
from mockdriver.driver import (
    new_volumes,
    snapshots,
    volume_limits,
)
from mockdriver.driver.in_flight import InFlight, InFlightKey
from mockdriver.driver.node import NodeService
from tests.driver.test_any_calls import AnyCalls
from tests.driver.test_publish_cycle import PublishCycle
from tests.planting import Plant, assert_caught_by, replaced


def nothing(*_: object, **__: object) -> None:
    """Do nothing where something should be done."""


# ------------------------------------------------------------------------------- bugs with a body


def fullness_first(store: Any, disk: str, instance: str, **call: Any) -> Any:
    """Attach with the check of the slots before all others."""
    attaching._refuse_past_slots(store, store.instances[instance], store.disks[disk])
    return _attach(store, disk, instance, **call)


_attach = attaching.attach


def count_all_disks(description: InstanceDescription, type_: Any) -> int:
    """Compute the plain limit with the CO's own disks taken off too."""
    limit = slots.max_volumes_per_node(type_, len(description.network_interfaces))
    return slots.at_least_one(limit - len(description.attachments))


@contextmanager
def hold_for_ever(guard: InFlight, key: InFlightKey) -> Iterator[None]:
    """Hold a key, and never give it back."""
    _for_ever.append(_holding(guard, key))
    _for_ever[-1].__enter__()
    yield


_holding = InFlight.holding
_for_ever: list[AbstractContextManager[None]] = []


def find_nothing(*_: object, **__: object) -> list[object]:
    return []


def let_all_run_at_once(monkeypatch: pytest.MonkeyPatch) -> None:
    """Take the guard away, where a cloud is slow enough for two calls to meet."""

    def find_slowly(api: CloudApi, tag: str, value: str, caller: CallContext) -> list[DiskSnapshot]:
        found = find(api, tag, value, caller)
        time.sleep(0.001)
        return found

    find = CloudApi.find_snapshots
    monkeypatch.setattr(CloudApi, "find_snapshots", find_slowly)
    monkeypatch.setattr(InFlight, "holding", lambda guard, key: nullcontext())


def begin_too_early(table: Table[Any, Any], place: int) -> Iterator[tuple[int, Any]]:
    """Return what is after a place, and what is in it."""
    return _after(table, max(0, place - 1))


_after = Table.after


MACHINE_BUGS: dict[str, Plant] = {
    "the clamp at one is removed": replaced(slots, "at_least_one", lambda limit: limit),
    "there is no check of the slots": replaced(attaching, "_refuse_past_slots", nothing),
    "there is no check of other nodes": replaced(attaching, "_refuse_elsewhere", nothing),
    "a full node is refused before a repeat is seen": replaced(attaching, "attach", fullness_first),
    "the plain flow takes off the CO's own disks": replaced(
        volume_limits, "node_side_limit", count_all_disks
    ),
    "adopting leaves no tags": replaced(
        attaching, "adopt", lambda store, attachment, tags, precondition=None: attachment
    ),
    "a call in flight is never over": replaced(InFlight, "holding", hold_for_ever),
}

ANY_CALLS_BUGS: dict[str, Plant] = {
    "a snapshot is taken again when a call is repeated": replaced(
        CloudApi, "find_snapshots", find_nothing
    ),
    "two calls of one name both take a snapshot": let_all_run_at_once,
    "a volume forgets its source": replaced(
        new_volumes, "source_of", lambda disk: csi_pb2.VolumeContentSource()
    ),
    "a volume grows past the room in its zone": replaced(CloudCore, "check_capacity", nothing),
    "a snapshot does not know its group": replaced(snapshots, "GROUP_TAG", "another"),
    "a volume is staged though it is elsewhere": replaced(NodeService, "_require_usable", nothing),
    "a page begins with the last one of the former": replaced(Table, "after", begin_too_early),
}


@pytest.mark.slow
@pytest.mark.parametrize(
    ("machine", "bug"),
    [
        *((PublishCycle, bug) for bug in MACHINE_BUGS),
        *((AnyCalls, bug) for bug in ANY_CALLS_BUGS),
    ],
)
def test_a_planted_bug_is_caught_by_the_state_machine(
    machine: type[RuleBasedStateMachine], bug: str, monkeypatch: pytest.MonkeyPatch
) -> None:
    (MACHINE_BUGS | ANY_CALLS_BUGS)[bug](monkeypatch)
    assert_caught_by(machine)
