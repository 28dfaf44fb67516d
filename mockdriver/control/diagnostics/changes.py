"""Records the changes that the control API makes, so that timelines can show them between calls.

Changes are kept outside the journal, so they never affect call counts, filters or sequence numbers.
"""

from __future__ import annotations

import json
from collections import deque
from collections.abc import Callable, Iterator, Mapping
from dataclasses import dataclass, replace
from typing import Any

import grpc

from mockdriver.cloud import Attachment, Disk
from mockdriver.cloud.sessions import Undone
from mockdriver.cloud.store import Store
from mockdriver.control.effects import EFFECTS, Target
from mockdriver.control.errors import AttachmentGone
from mockdriver.control.messages import to_dict
from mockdriver.control.status import CODES
from mockdriver.faults.fault_model import FaultModel
from mockdriver.message_text import plural, truncated
from mockdriver.state.server_state import ServerState
from mockdriver.validation.id_fields import NODE, VOLUME, kind_of, selects_volume

MAX_CHANGES = 10_000
MAX_SUMMARY_CHARACTERS = 1_000

FAULT_RPCS = frozenset(rpc for rpc, effect in EFFECTS.items() if effect.target is Target.FAULTS)


@dataclass(frozen=True, eq=False)
class Change:
    """A control API call that changed the server's state.

    A change that names no node, volume or instance type applies to the whole cloud. If the change
    concerns a fault, `fault_rpc`, `node` and `volume` are the patterns that the fault matches.
    """

    rpc: str
    after: int
    """The sequence number of the newest call when the change began."""
    seconds: float
    summary: str = ""
    node: str = ""
    volume: str = ""
    snapshot: str = ""
    fault: str = ""
    fault_rpc: str = ""
    instance_type: str = ""
    affected_nodes: tuple[str, ...] = ()
    affected_volumes: tuple[str, ...] = ()


class ChangeLog:
    """Retains the newest MAX_CHANGES changes since the journal was last cleared."""

    def __init__(self, state: ServerState) -> None:
        self._state = state
        self._lock = state.runtime.lock()
        self._changes: deque[Change] = deque()
        self._dropped = 0
        self._newest_dropped = -1

    def view(self, after: int) -> tuple[list[Change], str]:
        """Return the changes made since the call with sequence number `after`, and a warning.

        The warning is empty unless some of those changes were dropped to stay within MAX_CHANGES.
        """
        with self._lock:
            changes = [change for change in self._changes if change.after >= after]
            if self._newest_dropped < after:
                return changes, ""
            return changes, f"{plural(self._dropped, 'older change')} dropped"

    def record(self, rpc: str, request: Any, invoke: Callable[[], Any]) -> Any:
        """Invoke an RPC, and record it if it changes something."""
        effect = EFFECTS[rpc]
        parts = map(str.lower, getattr(request, "parts", None) or ["journal"])
        if effect.target in (Target.JOURNAL, Target.EVERYTHING) and "journal" in parts:
            response = invoke()
            self._clear()
            return response
        if effect.target is Target.NOTHING:
            return invoke()
        change = self._begin(rpc, request)
        if getattr(request, "wait", False):
            return self._record_blocking(change, request, invoke)
        response = invoke()
        if not effect.count_field or getattr(response, effect.count_field):
            self._append(self._complete(change, request, response))
        return response

    def record_cleanup(self, rpc: str, undone: Undone) -> None:
        """Record a teardown, so that only the timelines of what it has changed show it."""
        if not undone.count:
            return
        state, items = self._state, undone.resources
        change = Change(rpc, state.journal.sequence, state.runtime.now(), f"undone={undone.count}")
        if not undone.transitions:  # They apply to the whole cloud.
            nodes = {item.instance for item in items if not isinstance(item, Disk)}
            volumes = {item.id for item in items if isinstance(item, Disk)}
            volumes |= {item.disk for item in items if isinstance(item, Attachment)}
            change = replace(change, affected_nodes=tuple(nodes), affected_volumes=tuple(volumes))
        self._append(change)

    def _record_blocking(self, change: Change, request: Any, invoke: Callable[[], Any]) -> Any:
        """Invoke an RPC whose request sets `wait`, and record its change before it returns.

        Such an RPC applies its change and then blocks, so timelines must show the change meanwhile.
        If the RPC fails before it applies the change, the record is removed. If only the wait
        fails, for example on a timeout, the record stays.
        """
        pending = replace(change, summary=_summary(to_dict(request)))
        self._append(pending)
        try:
            response = invoke()
        except Exception as error:
            interruptions = (grpc.StatusCode.CANCELLED, grpc.StatusCode.DEADLINE_EXCEEDED)
            if not (isinstance(error, AttachmentGone) or CODES.get(type(error)) in interruptions):
                self._replace(pending, None)
            raise
        self._replace(pending, self._complete(change, request, response))
        return response

    def _begin(self, rpc: str, request: Any) -> Change:
        """Start a change record with the affected resources, before the RPC can remove them."""
        state = self._state
        change = Change(rpc, state.journal.sequence, state.runtime.now())
        if rpc in FAULT_RPCS:
            for item in state.faults.snapshot().faults:
                if names_fault(request, item.fault):
                    return _with_fault(change, item.fault)
        if rpc not in CLOUD_CHANGES:
            return change
        return state.cloud.inspect(lambda store: CLOUD_CHANGES[rpc](change, request, store))

    def _complete(self, change: Change, request: Any, response: Any) -> Change:
        if change.rpc in ("CreateFault", "UpdateFault"):
            fields = to_dict(response, "matched", "acted", "warnings", "notices")
            if fields.get("enabled"):
                del fields["enabled"]
            return replace(_with_fault(change, response), summary=_summary(fields))
        fields = to_dict(request)
        if change.rpc == "EnableFault":
            fields["enabled"] = request.enabled
        elif change.rpc == "AddInstance":
            disks = tuple(item.disk for item in response.attachments)
            change = replace(change, affected_volumes=disks)
        elif change.rpc == "FillInstance":
            change = replace(change, affected_volumes=tuple(response.disks))
        elif change.rpc == "ClearMounts":
            change = replace(
                change,
                affected_nodes=tuple({mount.node_id for mount in response.mounts}),
                affected_volumes=tuple({mount.volume_id for mount in response.mounts}),
            )
        usage = self._state.cloud.inspect(lambda store: _usage(store, change.node))
        return replace(change, summary=_summary(fields) + usage)

    def _append(self, change: Change) -> None:
        with self._lock:
            self._changes.append(change)
            if len(self._changes) > MAX_CHANGES:
                self._newest_dropped = max(self._newest_dropped, self._changes.popleft().after)
                self._dropped += 1

    def _replace(self, old: Change, new: Change | None) -> None:
        with self._lock:
            if old not in self._changes:
                return
            if new is None:
                self._changes.remove(old)
            else:
                self._changes[self._changes.index(old)] = new

    def _clear(self) -> None:
        with self._lock:
            self._changes.clear()
            self._dropped, self._newest_dropped = 0, -1


def names_fault(request: Any, fault: FaultModel) -> bool:
    """Return whether a request of the Faults service names this fault or its barrier."""
    if barrier := getattr(request, "barrier", ""):
        return bool(barrier == fault.hold)
    return getattr(getattr(request, "fault", request), "name", "") == fault.name


def _with_fault(change: Change, fault: Any) -> Change:
    named = {kind_of(field): str(value) for field, value in sorted(fault.request.items())}
    names = (str(value) for field, value in fault.request.items() if selects_volume(field))
    volume = named.get(VOLUME) or min(names, default="")
    node = fault.node_id or named.get(NODE, "")
    return replace(change, fault=fault.name, fault_rpc=fault.rpc, node=node, volume=volume)


def _of_cloud(change: Change, request: Any, store: Store) -> Change:
    return change


def _of_instance_type(change: Change, request: Any, store: Store) -> Change:
    return replace(change, instance_type=request.name)


def _of_instance(change: Change, request: Any, store: Store) -> Change:
    disks = tuple(item.disk for item in store.attachments_on(request.id))
    return replace(change, node=request.id, affected_volumes=disks)


def _of_interface(change: Change, request: Any, store: Store) -> Change:
    return replace(change, node=request.instance)


def _of_disk(change: Change, request: Any, store: Store) -> Change:
    return _on_all_nodes(change, request.id, store)


def _of_snapshot(change: Change, request: Any, store: Store) -> Change:
    existing = store.snapshots.get(request.id)
    disk = existing.disk if existing else getattr(request, "disk", "")
    return replace(change, snapshot=request.id, volume=disk)


def _of_attachment(change: Change, request: Any, store: Store) -> Change:
    if request.instance:
        return replace(change, node=request.instance, volume=request.disk)
    return _on_all_nodes(change, request.disk, store)


def _on_all_nodes(change: Change, disk: str, store: Store) -> Change:
    nodes = tuple(item.instance for item in store.attachments_of(disk))
    return replace(change, volume=disk, affected_nodes=nodes)


CLOUD_CHANGES: Mapping[str, Callable[[Change, Any, Store], Change]] = {
    **dict.fromkeys(("ChangeCloudSettings", "SetTransitions", "SetQuota"), _of_cloud),
    **dict.fromkeys(("AddZone", "RemoveZone", "AddInstanceType"), _of_cloud),
    **dict.fromkeys(("AddDiskType", "ChangeDiskType", "RemoveDiskType"), _of_cloud),
    **dict.fromkeys(("ChangeInstanceType", "RemoveInstanceType"), _of_instance_type),
    **dict.fromkeys(("AddInstance", "ChangeInstance", "RemoveInstance"), _of_instance),
    **dict.fromkeys(("StopInstance", "StartInstance", "RebootInstance"), _of_instance),
    "FillInstance": _of_instance,
    **dict.fromkeys(("AddNetworkInterface", "RemoveNetworkInterface"), _of_interface),
    **dict.fromkeys(("AddDisk", "ChangeDisk", "RemoveDisk"), _of_disk),
    **dict.fromkeys(("AddDiskSnapshot", "RemoveDiskSnapshot"), _of_snapshot),
    **dict.fromkeys(("Attach", "Detach", "ChangeAttachment", "Release"), _of_attachment),
}
"""Maps each RPC that changes the cloud to a function that adds the resources that it affects."""


def _usage(store: Store, node: str) -> str:
    instance = store.instances.get(node)
    if instance is None or (slots := store.type_of(instance).slots) is None:
        return ""
    return f" -> {store.slot_users(instance)} of {plural(slots, 'slot')} in use"


def _summary(fields: Mapping[str, Any]) -> str:
    """Format request fields as `ctl` accepts them."""
    return truncated(" ".join(_assignments(fields)), MAX_SUMMARY_CHARACTERS)


def _assignments(fields: Mapping[str, Any], prefix: str = "") -> Iterator[str]:
    for name, value in fields.items():
        if isinstance(value, Mapping):
            yield from _assignments(value, f"{prefix}{name}.")
        else:
            is_word = isinstance(value, str) and value and " " not in value
            yield f"{prefix}{name}={value if is_word else json.dumps(value, ensure_ascii=False)}"
