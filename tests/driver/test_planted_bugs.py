"""Planted bugs: each of them must make a test of the driver fail, or that test tells nothing."""

from __future__ import annotations

import re
import time
from collections.abc import Callable, Iterator
from contextlib import AbstractContextManager, contextmanager, nullcontext
from dataclasses import replace
from typing import Any, cast

import grpc
import pytest
from hypothesis.stateful import RuleBasedStateMachine

from csi_spec import csi_pb2
from mockdriver.cloud import (
    CallContext,
    CloudApi,
    Disk,
    DiskSnapshot,
    InstanceDescription,
    attaching,
    slots,
)
from mockdriver.cloud.core import CloudCore
from mockdriver.cloud.store import Store
from mockdriver.cloud.tables import Table
from mockdriver.co.volume_records import VolumeRecords
from mockdriver.driver import (
    access,
    context,
    controller,
    new_volumes,
    snapshots,
    status,
    volume_limits,
)
from mockdriver.driver.capabilities import Capabilities
from mockdriver.driver.cloud_client import CloudClient
from mockdriver.driver.context import NodeInfoReply
from mockdriver.driver.errors import PatienceExhausted
from mockdriver.driver.in_flight import InFlight, InFlightKey
from mockdriver.driver.node import NodeService
from mockdriver.driver.topology import TopologyKeys
from mockdriver.journal import log_lines, records, redaction
from tests.driver import (
    test_capacity,
    test_controller_node_info,
    test_expanding,
    test_node,
    test_publishing,
    test_races,
    test_secrets,
    test_throttling,
    test_volumes,
    test_waiting,
)
from tests.driver.small_driver import Mode, topology
from tests.driver.test_any_calls import AnyCalls
from tests.driver.test_publish_cycle import PublishCycle
from tests.journal import test_log_lines
from tests.planting import Plant, assert_caught_by, replaced


def nothing(*_: object, **__: object) -> None:
    """Do nothing where something should be done."""


# ------------------------------------------------------------------------------- bugs with a body


def fullness_first(store: Any, disk: str, instance: str, **call: Any) -> Any:
    """Attach with the check of the slots before all others."""
    attaching._refuse_past_slots(store, store.instances[instance], store.disks[disk])
    return _attach(store, disk, instance, **call)


_attach = attaching.attach


def check_and_then_attach(
    api: CloudApi, disk: str, instance: str, caller: CallContext, **options: Any
) -> Any:
    """Attach in two steps, as a driver does that counts by itself."""
    with api._core as store:
        attaching._refuse_past_slots(store, store.instances[instance], store.disks[disk])
    with api._core as store:
        return attaching.attach(cast(Store, _Roomy(store)), disk, instance, tags=options["tags"])


class _Roomy:
    """A store that says that no slot is in use."""

    def __init__(self, store: Store) -> None:
        self._store = store

    def __getattr__(self, name: str) -> Any:
        return getattr(self._store, name)

    def slot_users(self, instance: object) -> int:
        return 0


def count_all_disks(description: InstanceDescription, type_: Any) -> int:
    """Compute the plain limit with the CO's own disks taken off too."""
    limit = slots.max_volumes_per_node(type_, len(description.network_interfaces))
    return slots.at_least_one(limit - len(description.attachments))


def with_empty_values(keys: TopologyKeys, zone: str, region: str) -> Any:
    """Return a topology whose keys are there whether or not they have a value."""
    return topology(zone) if zone else _of_zone(keys, " ", region)


_of_zone = TopologyKeys.of_zone


def show_secrets(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(redaction, "is_secret", lambda field: False)
    _forget_what_was_written(monkeypatch)


def show_tokens(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(redaction, "SERVICE_ACCOUNT_TOKENS", "another key")
    _forget_what_was_written(monkeypatch)


def _forget_what_was_written(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(log_lines, "_small_text", log_lines._written)
    monkeypatch.setattr(redaction, "_converter", redaction._converter.__wrapped__)


def take_throttled_for_full(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setitem(status.CODES, PatienceExhausted, grpc.StatusCode.RESOURCE_EXHAUSTED)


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


def modify_anew(
    api: CloudApi, id: str, caller: CallContext, *, size_gib: int = 0, **new: Any
) -> Disk:
    """Give a disk what is new, and forget what it has."""
    with api._core as store:
        former = store.disks[id]
        store.disks.put(replace(former, size_gib=size_gib or former.size_gib, **new))
        return store.disks[id]


def begin_too_early(table: Table[Any, Any], place: int) -> Iterator[tuple[int, Any]]:
    """Return what is after a place, and what is in it."""
    return _after(table, max(0, place - 1))


_after = Table.after


def never_compare(_: object, disk: object, request: object) -> None:
    """Take every volume of the same name for what is asked for."""


# ------------------------------------------------------------------------------- the bugs, by name

FIRST_SEED = 0

BUGS: dict[str, tuple[Plant, Callable[[], object]]] = {
    "a boot disk is listed whether or not it uses a slot": (
        replaced(
            InstanceDescription,
            "attachments_using_slots",
            lambda description, type_: description.attachments,
        ),
        test_controller_node_info.test_a_boot_disk_outside_the_budget_is_not_listed,
    ),
    "unpublish answers before the volume is gone, so that it is listed again": (
        replaced(CloudClient, "wait_until_detached", nothing),
        test_controller_node_info.test_a_volume_that_is_unpublished_is_never_listed_again,
    ),
    "publish answers before the volume is attached": (
        replaced(CloudClient, "wait_until_attached", nothing),
        test_waiting.test_a_publish_answers_when_the_attach_has_ended,
    ),
    "the flag is known without its capability": (
        replaced(Capabilities, "__contains__", lambda capabilities, capability: True),
        lambda: test_node.test_without_the_capability_the_flag_is_not_known(NodeInfoReply.OMIT),
    ),
    "a topology key has an empty value": (
        replaced(context, "_zone_topology", with_empty_values),
        test_node.test_a_zone_without_a_name_is_left_out_of_both_flows,
    ),
    "a full node is refused before an unknown zone": (
        replaced(attaching, "attach", fullness_first),
        lambda: test_publishing.test_a_failed_precondition_comes_before_a_full_node(
            test_publishing._in_another_zone
        ),
    ),
    "slots are counted first and taken later": (
        replaced(CloudApi, "attach", check_and_then_attach),
        lambda: test_races.test_a_hundred_publishes_at_once_onto_27_free_slots(FIRST_SEED),
    ),
    "a disk is shared whatever the access mode": (
        replaced(access, "_MULTI_NODE_NAMES", frozenset(Mode.Mode.keys())),
        lambda: test_publishing.test_a_shared_disk_is_on_one_node_while_one_of_the_modes_is_for_one(
            Mode.SINGLE_NODE_WRITER, is_first=True
        ),
    ),
    "there is no guard of calls in flight": (
        replaced(InFlight, "holding", lambda guard, key: nullcontext()),
        lambda: test_waiting.test_while_a_publish_runs_calls_on_its_volume_are_aborted(
            "i-1", FIRST_SEED
        ),
    ),
    "throttled is taken for a full node": (
        take_throttled_for_full,
        lambda: test_throttling.test_throttled_past_the_patience_is_unavailable(
            "attach", lambda driver: driver.publish("vol")
        ),
    ),
    "other mutable parameters are lost": (
        replaced(CloudApi, "modify_disk", modify_anew),
        test_expanding.test_what_is_not_named_stays_as_it_is,
    ),
    "sizes are rounded down": (
        replaced(test_capacity, "choose_size_gib", lambda wanted: wanted.required_bytes // 2**30),
        lambda: test_capacity.test_the_size_is_the_smallest_that_will_do(1, 0, 1),
    ),
    "a volume of the same name is taken whatever it is": (
        replaced(controller.ControllerService, "_refuse_other", never_compare),
        test_volumes.test_a_repeat_that_requires_another_zone_is_refused,
    ),
    "secrets are shown": (
        show_secrets,
        lambda: test_secrets.test_no_rpc_tells_a_secret_built_or_not("DeleteVolume"),
    ),
    "tokens of service accounts are shown": (
        show_tokens,
        lambda: test_secrets.test_no_answer_of_a_publish_tells_a_secret("OK", {}),
    ),
    "line breaks reach the log": (
        replaced(records, "_UNSAFE", re.compile("(?!)")),
        lambda: test_log_lines.test_a_call_is_one_line_that_commands_no_terminal(
            log_lines.LogFormat.TEXT
        ),
    ),
    "what is published during a lookup is not recorded": (
        replaced(VolumeRecords, "_record", nothing),
        lambda: test_races.test_a_lookup_never_takes_the_co_s_own_volumes_for_somebody_else_s(
            FIRST_SEED
        ),
    ),
}


@pytest.mark.parametrize("bug", BUGS)
def test_a_planted_bug_is_caught(bug: str, monkeypatch: pytest.MonkeyPatch) -> None:
    plant, test = BUGS[bug]
    test()
    plant(monkeypatch)
    with pytest.raises(AssertionError):
        test()


# ------------------------------------------------------------------------ and the state machine's

MACHINE_BUGS: dict[str, Plant] = {
    "the clamp at one is removed": replaced(slots, "at_least_one", lambda limit: limit),
    "there is no check of the slots": replaced(attaching, "_refuse_past_slots", nothing),
    "there is no check of other nodes": replaced(attaching, "_refuse_elsewhere", nothing),
    "a full node is refused before a repeat is seen": replaced(attaching, "attach", fullness_first),
    "the plain flow takes off the CO's own disks": replaced(
        volume_limits, "node_side_limit", count_all_disks
    ),
    "adopting leaves no tags": replaced(
        attaching, "adopt", lambda store, attachment, tags: attachment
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
