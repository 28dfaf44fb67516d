"""The driver's client for the cloud API, with one method for each operation.

Every call is subject to cloud API faults, is recorded in the journal entry of its RPC, and is
retried with backoff while the cloud throttles it.
"""

from __future__ import annotations

from collections.abc import Callable, Mapping, Sequence
from contextlib import suppress
from functools import partial
from typing import Any, TypeVar

from mockdriver.cloud import (
    Attachment,
    AttachmentState,
    Cloud,
    Disk,
    DiskDescription,
    DiskSnapshot,
    Instance,
    InstanceDescription,
    InstanceType,
    Page,
    slots,
)
from mockdriver.cloud.api import ClientToken
from mockdriver.cloud.attaching import Precondition, TagRule
from mockdriver.cloud.errors import ChangeNotKept, DiskNotFound, NotAttached, Throttled
from mockdriver.cloud.resources import NO_TAGS, Gib
from mockdriver.cloud.store import Store
from mockdriver.driver import fault_layer
from mockdriver.driver.cloud_client import recent_writes
from mockdriver.driver.cloud_client.backoff import (
    LONGEST_PAUSE_SECONDS,
    RETRY_TIMEOUT_SECONDS,
    Backoff,
    gave_up,
)
from mockdriver.driver.cloud_client.batcher import Batcher
from mockdriver.driver.in_flight import RpcContext
from mockdriver.faults.engine import FaultEngine
from mockdriver.faults.errors import InjectedFailure
from mockdriver.faults.targets import cloud_call
from mockdriver.journal import CloudCall
from mockdriver.message_text import single_quoted
from mockdriver.request_errors import AttachmentChanged, AttachStuck
from mockdriver.runtime import Runtime

DEFAULT_BATCH_SIZE = 1_000
"""The most ids in one batch if the cloud API sets no `max_ids`."""

_POLL_INTERVAL_SECONDS = 0.1
"""The poll interval for an attach or detach that is set to finish after a number of reads."""

_STUCK_POLL_INTERVAL_SECONDS = 1.0
"""The poll interval for an attach that waits for a free slot."""

_Result = TypeVar("_Result")


class CloudClient:
    """The cloud operations that the driver's credentials allow.

    Methods raise the cloud's errors, PatienceExhausted if the cloud throttles a call for too long,
    and CallerGone if the RPC is canceled while it waits.
    """

    def __init__(self, cloud: Cloud, runtime: Runtime, faults: FaultEngine) -> None:
        self._api = cloud.api
        self._cloud = cloud
        self._faults = faults
        self._runtime = runtime
        self._jitter = runtime.random("cloud client")
        self._type_cache: dict[str, InstanceType] = {}
        self._instance_batcher = self._new_batcher(
            "describe_instances", self._api.describe_instances
        )
        self._type_batcher = self._new_batcher("describe_types", self._api.describe_types)

    # Instances

    def describe_instance(
        self, id: str, caller: RpcContext, *, batch: bool = False
    ) -> InstanceDescription:
        """Describe an instance. With `batch`, concurrent lookups may share a cloud call."""
        attempt = partial(self._api.describe_instance, id, caller)
        if batch and self._is_limited("describe_instances"):
            attempt = partial(self._instance_batcher.get, id, caller)
        return self._call("describe_instances", {"instance": id}, attempt, caller)

    def instance_type(
        self, instance: Instance, caller: RpcContext, *, batch: bool = False
    ) -> InstanceType:
        """Return an instance's type, or a type without a limit if the instance has none.

        Types are cached, as in real drivers. Unlike a real cloud, the simulated cloud lets a test
        modify a type, so a cache entry that no longer matches the cloud is fetched again.
        """
        name = instance.type
        if name is None:
            return slots.UNTYPED
        type_ = self._type_cache.get(name)
        if type_ is None or self._is_outdated(type_):
            attempt = partial(self._api.describe_type, name, caller)
            if batch and self._is_limited("describe_types"):
                attempt = partial(self._type_batcher.get, name, caller)
            type_ = self._call("describe_types", {"type": name}, attempt, caller)
            self._type_cache[name] = type_
        return type_

    def _is_outdated(self, type_: InstanceType) -> bool:
        with self._cloud.core.lock:
            current = self._cloud.core.store.instance_types.get(type_.name)
        return current is not type_ and current != type_

    # Disks

    def new_id(self, kind: str, zones: Sequence[str] = ()) -> str:
        """Allocate an ID without a cloud API call.

        `kind` is "vol" for a disk, "snap" for a snapshot, or "group" for a group snapshot.
        """
        return self._cloud.fresh_id(kind, zones)

    def describe_disk(self, id: str, caller: RpcContext) -> DiskDescription:
        attempt = partial(self._api.describe_disk, id, caller)
        return self._call("describe_disks", {"disk": id}, attempt, caller)

    def find_disks(self, tag: str, value: str, caller: RpcContext) -> list[DiskDescription]:
        attempt = partial(self._api.find_disks, tag, value, caller)
        return self._call("describe_disks", {}, attempt, caller)

    def list_disks(
        self, after: int, limit: int, caller: RpcContext, *, unhealthy: bool = False
    ) -> Page[DiskDescription]:
        attempt = partial(self._api.list_disks, after, limit, caller, unhealthy=unhealthy)
        return self._call("describe_disks", {}, attempt, caller)

    def create_disk(
        self,
        zones: Sequence[str],
        size_gib: Gib,
        caller: RpcContext,
        *,
        token: ClientToken,
        id: str | None,
        type: str | None,
        source: Disk | DiskSnapshot | None,
        max_attachments: int,
        tags: Mapping[str, str],
        any_zone: bool,
        new_zones: Sequence[str] = (),
    ) -> Disk:
        """Create a disk in the first of `zones`, with replicas in the others."""
        attempt = partial(
            self._api.create_disk,
            zones[0],
            size_gib,
            caller,
            id=id,
            type=type,
            source=source,
            max_attachments=max_attachments,
            tags=tags,
            replica_zones=zones[1:],
            new_zones=new_zones,
            any_zone=any_zone,
        )
        return self._mutate("create_disk", {"zone": zones[0]}, attempt, caller, token)

    def modify_disk(
        self,
        id: str,
        caller: RpcContext,
        *,
        size_gib: Gib = 0,
        tags: Mapping[str, str] = NO_TAGS,
        type: str | None = None,
        replica_zones: Sequence[str] = (),
    ) -> Disk:
        attempt = partial(
            self._api.modify_disk,
            id,
            caller,
            size_gib=size_gib,
            tags=tags,
            type=type,
            replica_zones=replica_zones,
        )
        return self._mutate("modify_disk", {"disk": id}, attempt, caller)

    def delete_disk(self, id: str, caller: RpcContext, *, token: ClientToken) -> None:
        attempt = partial(self._api.delete_disk, id, caller)
        self._mutate("delete_disk", {"disk": id}, attempt, caller, token)

    # Snapshots

    def describe_snapshot(self, id: str, caller: RpcContext) -> DiskSnapshot:
        attempt = partial(self._api.describe_snapshot, id, caller)
        return self._call("describe_snapshots", {"snapshot": id}, attempt, caller)

    def find_snapshots(self, tag: str, value: str, caller: RpcContext) -> list[DiskSnapshot]:
        attempt = partial(self._api.find_snapshots, tag, value, caller)
        return self._call("describe_snapshots", {}, attempt, caller)

    def list_snapshots(
        self, after: int, limit: int, caller: RpcContext, *, id: str = "", disk: str = ""
    ) -> Page[DiskSnapshot]:
        attempt = partial(self._api.list_snapshots, after, limit, caller, id=id, disk=disk)
        return self._call("describe_snapshots", {}, attempt, caller)

    def create_snapshots(
        self,
        disks: list[str],
        caller: RpcContext,
        *,
        token: ClientToken,
        ids: Sequence[str],
        zones: Sequence[str],
        tags: Mapping[str, str],
    ) -> list[DiskSnapshot]:
        attempt = partial(
            self._api.create_snapshots, disks, caller, ids=ids, zones=zones, tags=tags
        )
        return self._mutate("create_snapshot", {"disk": ",".join(disks)}, attempt, caller, token)

    def delete_snapshots(self, ids: list[str], caller: RpcContext, *, token: ClientToken) -> None:
        attempt = partial(self._api.delete_snapshots, ids, caller)
        self._mutate("delete_snapshot", {"snapshot": ",".join(ids)}, attempt, caller, token)

    # Attachments

    def attach(
        self,
        disk: str,
        instance: str,
        caller: RpcContext,
        *,
        precondition: Precondition | None = None,
        tags: Mapping[str, str],
        any_zone: bool,
        replaces_tags: TagRule | None = None,
    ) -> Attachment:
        """Start attaching a disk. The cloud checks `precondition` atomically with the change."""
        attempt = partial(
            self._api.attach,
            disk,
            instance,
            caller,
            precondition=precondition,
            tags=tags,
            any_zone=any_zone,
            replaces_tags=replaces_tags,
        )
        return self._mutate("attach", {"disk": disk, "instance": instance}, attempt, caller)

    def detach(self, disk: str, instance: str, caller: RpcContext) -> Attachment | None:
        """Start detaching a disk. Returns the attachment, or None if the detach has finished."""
        attempt = partial(self._api.detach, disk, instance, caller)
        return self._mutate("detach", {"disk": disk, "instance": instance}, attempt, caller)

    def wait_until_attached(self, attachment: Attachment, caller: RpcContext) -> None:
        """Wait for an attach to finish. Raises AttachStuck, or AttachmentChanged after a detach."""
        if attachment.pending is not None:
            current = self._wait_for_transition(attachment, AttachmentState.DETACHING, caller)
            if current is not None and current.is_stuck:
                with suppress(NotAttached):
                    if self.detach(current.disk, current.instance, caller) is None:
                        self.record_write(current.instance, current.disk, None)
                raise AttachStuck(
                    f"disk {single_quoted(attachment.disk)} was stuck attaching to instance "
                    f"{single_quoted(attachment.instance)}, so the driver detached it"
                )
            if current is None or current.state is AttachmentState.DETACHING:
                raise AttachmentChanged(
                    f"disk {single_quoted(attachment.disk)} was detached from instance "
                    f"{single_quoted(attachment.instance)} while this call waited for it"
                )

    def wait_until_detached(self, attachment: Attachment | None, caller: RpcContext) -> None:
        """Wait for a detach to finish. Raises AttachmentChanged if the detach is reverted."""
        if attachment is not None:
            current = self._wait_for_transition(attachment, AttachmentState.ATTACHED, caller)
            if current is not None and current.state is AttachmentState.ATTACHED:
                raise AttachmentChanged(
                    f"disk {single_quoted(current.disk)} was kept attached to instance "
                    f"{single_quoted(current.instance)} while this call waited for the detach"
                )

    def _wait_for_transition(
        self, attachment: Attachment, stop_state: AttachmentState, caller: RpcContext
    ) -> Attachment | None:
        """Poll an attachment until it settles, reaches `stop_state`, or is stuck for too long.

        Returns the last state read, or None if the attachment no longer exists. A real client polls
        at intervals. This client polls only when the attachment may have changed, so it makes fewer
        calls, adds no latency, and does not poll while a transition is held.
        """
        with self._cloud.core.watching(attachment, caller):
            while True:
                caller.prepare()
                try:
                    current = self._poll(attachment, caller)
                except ChangeNotKept:
                    # The state file could not be written. The transition is already committed, so
                    # poll again later instead of failing the call.
                    caller.wait(self._runtime.now() + LONGEST_PAUSE_SECONDS)
                    continue
                if current is None or current.pending is None or current.state is stop_state:
                    return current
                next_poll_at = current.pending.due_seconds
                if current.pending.reads_left is not None:
                    next_poll_at = self._runtime.now() + _POLL_INTERVAL_SECONDS
                elif current.is_stuck:
                    if next_poll_at is not None and next_poll_at <= self._runtime.now():
                        return current
                    soon = self._runtime.now() + _STUCK_POLL_INTERVAL_SECONDS
                    next_poll_at = min(soon, next_poll_at or soon)
                caller.wait(next_poll_at)

    def _poll(self, attachment: Attachment, caller: RpcContext) -> Attachment | None:
        try:
            description = self.describe_disk(attachment.disk, caller)
        except DiskNotFound:
            return None
        current = description.attachment_to(attachment.instance)
        return current if current is not None and current.number == attachment.number else None

    # Read-your-writes. These methods make no cloud API call.

    def record_write(self, node_id: str, volume_id: str, attachment: Attachment | None) -> None:
        """Remember a completed publish, or an unpublish if `attachment` is None."""
        if self._cloud.settings.read_lag_seconds:
            with self._cloud.core as store:
                _writes_in(store).record(node_id, volume_id, attachment, store.now_seconds)

    def recent_writes_on(self, node_id: str) -> recent_writes.Writes:
        """Return the node's publishes and unpublishes that `describe_instance` may not show yet.

        Call this method before `describe_instance`. Writes are remembered only as long as reads can
        lag, so one could be forgotten during a slow lookup that returns stale data.
        """
        if not self._cloud.settings.read_lag_seconds:
            return {}
        with self._cloud.core as store:
            return _writes_in(store).of_node(node_id, store.now_seconds)

    # Retries, faults and batching

    def _mutate(
        self,
        api: str,
        fields: Mapping[str, str],
        attempt: Callable[[], _Result],
        caller: RpcContext,
        token: ClientToken | None = None,
    ) -> _Result:
        """Make a cloud call that changes state, with the same retries as `_call`.

        All attempts share a client token (an idempotency key), so the change happens at most once.
        """
        once = partial(self._api.once, token or ClientToken(), api, attempt, caller)
        return self._call(api, fields, once, caller)

    def _call(
        self,
        api: str,
        fields: Mapping[str, str],
        attempt: Callable[[], _Result],
        caller: RpcContext,
    ) -> _Result:
        """Repeat `attempt` while it is throttled.

        `api` and `fields` describe the call to fault matching and to the journal.
        """
        ids = () if "zone" in fields else tuple(fields.values())  # A zone is not a resource ID.
        give_up_at, backoff, records = None, None, caller.entry.cloud_calls
        while True:
            began_at, error_name, record_count = self._runtime.now(), "", len(records)
            try:
                if self._faults.may_match(api):
                    return self._with_faults(api, fields, attempt, caller)
                return attempt()
            except Throttled:
                error_name = "Throttled"
            except Exception as error:
                error_name = type(error).__name__
                if isinstance(error, InjectedFailure):
                    error_name = error.code
                raise
            finally:
                now = self._runtime.now()
                if len(records) == record_count:  # A batcher records its own attempts.
                    records.append(CloudCall(api, ids, now - began_at, error_name))
            if give_up_at is None:
                give_up_at = now + RETRY_TIMEOUT_SECONDS
            backoff = backoff or Backoff(self._jitter.uniform)
            resume_at = now + backoff.next_seconds()
            if resume_at > give_up_at:
                raise gave_up(api)
            caller.sleep_until(resume_at)

    def _with_faults(
        self,
        api: str,
        fields: Mapping[str, str],
        attempt: Callable[[], _Result],
        caller: RpcContext,
    ) -> _Result:
        """Run `attempt`, and apply the fault that matches this cloud call, if there is one.

        The API's call counter increases even if the fault keeps the call from reaching the cloud.
        """
        acting = self._faults.choose(cloud_call(api, fields))
        if acting is None:
            return attempt()
        reached_cloud = False

        def send() -> _Result:
            nonlocal reached_cloud
            reached_cloud = True
            return attempt()

        no_response: Any = None  # A cloud API fault never fabricates a response.
        try:
            result: _Result = fault_layer.act(acting, send, no_response, caller)
            return result
        finally:
            if not reached_cloud:
                self._api.count_call(api)

    def _is_limited(self, api: str) -> bool:
        """Return whether an API has latency or a rate limit. If not, batching gains nothing."""
        quota = self._api.quota(api)
        return bool(quota.delay_seconds) or quota.burst is not None

    def _new_batcher(
        self, api: str, describe: Callable[[Sequence[str], RpcContext], Sequence[_Result]]
    ) -> Batcher[_Result]:
        max_ids = partial(self._max_ids, api)
        return Batcher(self._runtime, api, describe, max_ids, Backoff(self._jitter.uniform))

    def _max_ids(self, api: str) -> int:
        max_ids = self._api.quota(api).max_ids
        return DEFAULT_BATCH_SIZE if max_ids is None else max(1, max_ids)


def _writes_in(store: Store) -> recent_writes.RecentWrites:
    """Return the log of recent writes. A real driver would configure its TTL and own it."""
    if store.recent_writes is None:
        store.recent_writes = recent_writes.RecentWrites(store.region.read_lag_seconds)
    writes: recent_writes.RecentWrites = store.recent_writes
    return writes
