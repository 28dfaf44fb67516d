"""The driver's client of the cloud's API: it records, retries and waits."""

from __future__ import annotations

from collections.abc import Callable, Mapping
from functools import partial
from typing import Any, ParamSpec, TypeVar

from mockdriver.cloud import (
    Attachment,
    AttachmentState,
    Cloud,
    Instance,
    InstanceDescription,
    InstanceType,
    slots,
)
from mockdriver.cloud.api import MUTATING_APIS, ClientToken
from mockdriver.cloud.errors import ChangeNotKept, DiskNotFound, Throttled, quoted
from mockdriver.driver import fault_layer
from mockdriver.driver.cloud_client.backoff import (
    LONGEST_PAUSE_SECONDS,
    RETRY_TIMEOUT_SECONDS,
    Backoff,
    gave_up,
)
from mockdriver.driver.cloud_client.batcher import Batcher
from mockdriver.driver.errors import AttachmentChanged
from mockdriver.driver.in_flight import RpcContext
from mockdriver.faults.engine import FaultEngine
from mockdriver.faults.errors import InjectedFailure
from mockdriver.faults.targets import cloud_call
from mockdriver.journal import CloudCall
from mockdriver.runtime import Runtime

DEFAULT_BATCH_SIZE = 1_000
"""The most ids in one batch if the cloud API sets no `max_ids`."""

_BETWEEN_READS_SECONDS = 0.1
"""The pause between two looks at a transition that ends after a number of looks."""

_CALLS = {
    "describe_instance": ("describe_instances", ("instance",)),
    "describe_type": ("describe_types", ("type",)),
    "describe_disk": ("describe_disks", ("disk",)),
    "find_disks": ("describe_disks", ()),
    "list_disks": ("describe_disks", ()),
    "create_disk": ("create_disk", ("zone",)),
    "delete_disk": ("delete_disk", ("disk",)),
    "modify_disk": ("modify_disk", ("disk",)),
    "create_snapshots": ("create_snapshot", ("disk",)),
    "delete_snapshots": ("delete_snapshot", ("snapshot",)),
    "describe_snapshot": ("describe_snapshots", ("snapshot",)),
    "find_snapshots": ("describe_snapshots", ()),
    "list_snapshots": ("describe_snapshots", ()),
    "attach": ("attach", ("disk", "instance")),
    "detach": ("detach", ("disk", "instance")),
}
"""By the methods of `CloudApi`: the name of the API, and what the first arguments name."""

_Given = ParamSpec("_Given")
_Answer = TypeVar("_Answer")


class CloudClient:
    """What the services ask the cloud for.

    Each method raises the cloud's own errors, PatienceExhausted when it was throttled too long, and
    CallerGone when the caller leaves while it waits.
    """

    def __init__(self, cloud: Cloud, runtime: Runtime, faults: FaultEngine) -> None:
        self._api = cloud.api
        self._cloud = cloud
        self._faults = faults
        self._runtime = runtime
        self._jitter = runtime.random("cloud client")
        self._types: dict[str, InstanceType] = {}
        self._batchers: dict[str, Batcher[Any]] = {
            api: Batcher(
                runtime,
                api,
                getattr(self._api, api),
                partial(self._max_ids, api),
                Backoff(self._jitter.uniform),
            )
            for api in ("describe_instances", "describe_types")
        }

    def call(
        self,
        method: Callable[_Given, _Answer],
        *arguments: _Given.args,
        **options: _Given.kwargs,
    ) -> _Answer:
        """Call the cloud API, retrying with backoff while it is throttled.

        Each attempt is recorded in the journal entry of the `caller` in `options`. All attempts
        share one client token, so a mutation takes effect at most once.
        """
        return self.call_with_token(ClientToken(), method, *arguments, **options)

    def call_with_token(
        self,
        token: ClientToken,
        method: Callable[_Given, _Answer],
        *arguments: _Given.args,
        **options: _Given.kwargs,
    ) -> _Answer:
        """Like `call`, with a token that the caller can inspect or reuse."""
        caller: Any = options["caller"]
        api, kinds = _CALLS.get(method.__name__, (method.__name__, ()))
        named: Any = arguments[: len(kinds)]
        if arguments and type(arguments[0]) is list:
            named = (",".join(arguments[0]),)
        ids = named if api != "create_disk" else ()  # a zone has none
        attempt = partial(method, *arguments, **options)
        if api in MUTATING_APIS:
            attempt = partial(self._api.once, token, api, attempt, caller)
        return self._retry(api, ids, dict(zip(kinds, named, strict=True)), attempt, caller)

    def _retry(
        self,
        api: str,
        ids: tuple[str, ...],
        fields: Mapping[str, str],
        attempt: Callable[[], _Answer],
        caller: RpcContext,
    ) -> _Answer:
        """Repeat `attempt` while it is throttled. Faults match on `api` and `fields`."""
        give_up_at, backoff, records = None, None, caller.entry.cloud_calls
        while True:
            began_at, error_name, recorded = self._runtime.now(), "", len(records)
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
                if len(records) == recorded:  # A batcher records its own attempts.
                    records.append(CloudCall(api, ids, now - began_at, error_name))
            if give_up_at is None:
                give_up_at = now + RETRY_TIMEOUT_SECONDS
            backoff = backoff or Backoff(self._jitter.uniform)
            resume_at = now + backoff.next_seconds()
            if resume_at > give_up_at:
                raise gave_up(api)
            caller.sleep_until(resume_at)

    def describe_instance(
        self, id: str, caller: RpcContext, *, batch: bool = False
    ) -> InstanceDescription:
        """Describe an instance. With `batch`, concurrent lookups may share a cloud call."""
        return self._describe(self._api.describe_instance, id, caller, batch=batch)

    def _describe(
        self,
        method: Callable[[str, RpcContext], _Answer],
        id: str,
        caller: RpcContext,
        *,
        batch: bool,
    ) -> _Answer:
        api, (kind,) = _CALLS[method.__name__]
        quota = self._api.quota(api)
        # A cloud without latency or a rate limit makes nobody wait, so there is nothing to batch.
        if batch and (quota.delay_seconds or quota.burst is not None):
            method = self._batchers[api].get
        return self._retry(api, (id,), {kind: id}, partial(method, id, caller), caller)

    def _max_ids(self, api: str) -> int:
        max_ids = self._api.quota(api).max_ids
        return DEFAULT_BATCH_SIZE if max_ids is None else max(1, max_ids)

    def _with_faults(
        self, api: str, fields: Mapping[str, str], call: Callable[[], _Answer], caller: RpcContext
    ) -> _Answer:
        """Make a call unless a fault acts on it: then it counts as one that the cloud got."""
        acting = self._faults.choose(cloud_call(api, fields))
        if acting is None:
            return call()
        is_made = False

        def make() -> _Answer:
            nonlocal is_made
            is_made = True
            return call()

        nothing: Any = None  # no fault gives an answer of the cloud's
        try:
            answer: _Answer = fault_layer.act(acting, make, nothing, caller)
            return answer
        finally:
            if not is_made:
                self._api.count_call(api)

    def type_of(
        self, instance: Instance, caller: RpcContext, *, batch: bool = False
    ) -> InstanceType:
        """Return an instance's type; one without limit where it has none.

        A type is asked for once, as drivers of real clouds do. There it never changes; here an
        operator can change it, and then it is asked for again.
        """
        name = instance.type
        if name is None:
            return slots.UNTYPED
        kept = self._types.get(name)
        if kept is None or kept != self._cloud.inspect(
            lambda store: store.instance_types.get(name)
        ):
            kept = self._types[name] = self._describe(
                self._api.describe_type, name, caller, batch=batch
            )
        return kept

    def wait_until_attached(self, attachment: Attachment, caller: RpcContext) -> None:
        """Wait for the end of attaching; raises AttachmentChanged if somebody detaches it."""
        if attachment.pending is not None:
            present = self._wait_until_settled(attachment, AttachmentState.DETACHING, caller)
            if present is None or present.state is AttachmentState.DETACHING:
                raise AttachmentChanged(
                    f"disk {quoted(attachment.disk)} was detached from instance "
                    f"{quoted(attachment.instance)} while this call waited for it"
                )

    def wait_until_detached(self, attachment: Attachment | None, caller: RpcContext) -> None:
        """Wait until an attachment that is leaving is gone; None is gone already.

        Raises AttachmentChanged if somebody keeps it from leaving.
        """
        if attachment is not None:
            present = self._wait_until_settled(attachment, AttachmentState.ATTACHED, caller)
            if present is not None and present.state is AttachmentState.ATTACHED:
                raise AttachmentChanged(
                    f"disk {quoted(present.disk)} was kept attached to instance "
                    f"{quoted(present.instance)} while this call waited for the detach"
                )

    def _wait_until_settled(
        self, attachment: Attachment, end_at: AttachmentState, caller: RpcContext
    ) -> Attachment | None:
        """Look at the attachment until its transition is over, or it is in the state `end_at`.

        Returns it as it is then, None if it is gone. A client of a real cloud polls. This one looks
        when there is something new to see, so it makes fewer calls, is never late, and does not
        look at all while a transition is held.
        """
        with self._cloud.core.watching(attachment, caller):
            while True:
                caller.prepare()
                try:
                    present = self._look(attachment, caller)
                except ChangeNotKept:
                    # The transition is committed, so a full state file can only delay its end.
                    caller.wait(self._runtime.now() + LONGEST_PAUSE_SECONDS)
                    continue
                if present is None or present.pending is None or present.state is end_at:
                    return present
                next_look_at = present.pending.due_seconds
                if present.pending.reads_left is not None:
                    next_look_at = self._runtime.now() + _BETWEEN_READS_SECONDS
                caller.wait(next_look_at)

    def _look(self, attachment: Attachment, caller: RpcContext) -> Attachment | None:
        try:
            description = self.call(self._api.describe_disk, attachment.disk, caller=caller)
        except DiskNotFound:
            return None
        present = description.attachment_to(attachment.instance)
        return present if present is not None and present.number == attachment.number else None
