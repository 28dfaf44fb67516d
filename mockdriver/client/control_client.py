"""The control API client."""

from __future__ import annotations

from collections.abc import Sequence
from functools import partial
from pathlib import Path
from typing import Any, Literal, Self, TypedDict, Unpack

import grpc

from mockdriver.client import control_rpcs, deprecated
from mockdriver.client.calls import CallFilter, Calls
from mockdriver.client.control_rpcs import CallConditions
from mockdriver.client.encoding import Duration, duration
from mockdriver.client.errors import CallsNotAsExpected, ControlError
from mockdriver.client.faults import Faults
from mockdriver.client.marks import FIRST_RESUMED_MARK, Numbering, current_number
from mockdriver.client.names_of_rpcs import RpcName, RpcPattern
from mockdriver.client.rpc import TRANSITION_SECONDS, Connection
from mockdriver.client.timeline import Timeline, missing_events
from mockdriver.client.warning_reporter import WarningReporter
from mockdriver.control.v1 import cloud_pb2, state_pb2
from mockdriver.deprecated import with_attributes

DEADLINE_SECONDS = 10.0
"""The default deadline of a call that does not block."""

LeakKind = Literal["volume", "snapshot", "attachment", "mount"]


class Detaching(TypedDict, total=False):
    """Options for `Cloud.detach`."""

    wait: bool
    """Block until the attach or detach finishes, for up to `wait_seconds`."""
    immediately: bool
    """Finish at once, skipping the attaching or detaching state."""
    force: bool
    """Bypass the cloud's checks."""


class Attaching(Detaching, total=False):
    """Options for `Cloud.attach`."""

    published: bool
    """Record the attachment as made by the driver."""


@with_attributes(deprecated.CLOUD)
class Cloud(control_rpcs.Cloud):
    """The simulated cloud. These calls bypass rate limits and do not count as cloud API calls.

    An invalid change raises ControlError, whose `error` names the cloud error, for example
    "SlotsExhausted". Where a call accepts it, `force=True` skips checks such as the slot limit.
    """

    def __init__(self, connection: Connection) -> None:
        super().__init__(connection)
        self._deadline_seconds = connection.deadline_seconds

    def _deadline(self, options: Detaching, wait_seconds: float) -> float:
        return self._deadline_seconds + (wait_seconds if options.get("wait") else 0)

    def attach(
        self,
        instance: str,
        disk: str,
        *,
        wait_seconds: float = TRANSITION_SECONDS,
        **options: Unpack[Attaching],
    ) -> cloud_pb2.Attachment:
        """Attach a disk out of band. A missing disk is created in the instance's zone."""
        return self.Attach.within(self._deadline(options, wait_seconds))(
            instance=instance, disk=disk, **options
        )

    def detach(
        self,
        instance: str,
        disk: str,
        *,
        wait_seconds: float = TRANSITION_SECONDS,
        **options: Unpack[Detaching],
    ) -> cloud_pb2.Attachment | None:
        """Detach a disk out of band. Returns the attachment, or None if it is already gone."""
        response = self.Detach.within(self._deadline(options, wait_seconds))(
            instance=instance, disk=disk, **options
        )
        return response.attachment if response.HasField("attachment") else None

    def fill(self, instance: str) -> list[str]:
        """Attach a new disk out of band to each free slot, and return the disks' IDs."""
        return list(self.FillInstance(id=instance).disks)

    def add_eni(self, instance: str, count: int = 1) -> list[str]:
        """Add network interfaces (ENIs), even if no slot is free, and return their IDs."""
        added = self.AddNetworkInterface(instance=instance, count=count).network_interfaces
        return [interface.id for interface in added]

    def remove_eni(self, instance: str, id: str | int = "", *, count: int | None = None) -> None:
        """Remove the network interface (ENI) with this ID, or else the newest `count`, or one.

        A number in place of the ID is a count, as in `add_eni`.
        """
        if isinstance(id, int):
            if count is not None:
                raise TypeError(f"remove_eni got two counts, {id} and {count}; pass one")
            count, id = id, ""
        self.RemoveNetworkInterface(instance=instance, id=id, count=count)


@with_attributes(deprecated.STATE)
class State(control_rpcs.State):
    """The loaded scenario, state snapshots and server information."""


@with_attributes(deprecated.CLOCK)
class Clock(control_rpcs.Clock):
    """The clock that drives transitions, rate limits and delays."""

    def advance(self, by: Duration) -> state_pb2.ClockReading:
        """Move the clock forward, by seconds, "1m30s" or a timedelta."""
        return self.AdvanceClock(by=duration(by))


class ControlClient:
    """Controls a running server. Call `close()` or use a `with` block.

    Each service attribute exposes its RPCs, as in `control.cloud.AddInstance(id="i-9")`, plus a few
    convenience methods. Every call has a deadline and raises ControlError on failure. The client
    connects on first use and is thread-safe.
    """

    def __init__(
        self,
        endpoint: str | Path,
        *,
        deadline_seconds: float = DEADLINE_SECONDS,
        strict: bool | None = None,
    ) -> None:
        """Create a client. By default, a server offers the control API on its CSI endpoint.

        `deadline_seconds` is the deadline of each call. If a request asks the server to wait, that
        time is added. With `strict`, warnings raise StrictModeError; the default comes from
        MOCKDRIVER_STRICT. Raises EndpointError if the endpoint is invalid.
        """
        self.warnings = WarningReporter(strict)
        """Reports warnings for convenience methods such as `calls` and `faults.add`.

        The RPCs of `cloud` report their warnings too. Other RPCs only return them.
        """
        connection = self._connection = Connection(endpoint, deadline_seconds, ControlError)
        connection.on_response = partial(_report_cloud_warnings, self.warnings)
        self._is_closed = False
        self._numbering = Numbering()
        self.endpoint = connection.endpoint
        """The server address, for example `unix:///run/csi.sock`."""
        self.channel: grpc.Channel = connection.channel
        """The gRPC channel, for use with your own stubs."""
        self.cloud = Cloud(connection)
        """Reads cloud resources and changes them out of band."""
        self.faults = Faults(connection, self.warnings)
        """Fault injection and barriers."""
        self.journal = control_rpcs.Journal(connection)
        """The journal RPCs. `calls` is usually more convenient."""
        self.state = State(connection)
        """The loaded scenario, state snapshots and server information."""
        self.clock = Clock(connection)
        self.diagnostics = control_rpcs.Diagnostics(connection)
        """Timelines, problem groups and searches. See also `timeline`."""

    @deprecated.with_journal_methods
    def calls(self, rpc: RpcName | RpcPattern = "*", **filter: Unpack[CallConditions]) -> Calls:
        """Return the CSI calls that match an RPC name or glob pattern.

        Narrow the result with filters such as `code="!OK"`, `node_id="i-1"` or
        `request={"volume_id": "pvc-1"}`.
        """
        if mark := filter.get("after", 0):
            filter["after"] = current_number(mark, self.warnings)
        calls = Calls(self.journal, CallFilter(rpc=rpc, **filter), self.warnings)
        calls._is_mark_lost = partial(self._is_lost, mark)  # A query can outlive the server.
        return calls

    def timeline(
        self,
        volume_id: str = "",
        *,
        node_id: str = "",
        after: int = 0,
        limit: int = 0,
        polling: bool = False,
    ) -> Timeline:
        """Return the calls, faults and out-of-band changes of a volume or a node, in order.

        `volume_id` may also be the name that was passed to CreateVolume. `after` is a result of
        `mark()`. `limit` defaults to the newest 1,000 events. `polling` includes periodic calls
        such as NodeGetVolumeStats, which are hidden by default. Warns if events may be missing.
        """
        after = 0 if self._is_lost(after) else current_number(after, self.warnings)
        response = self.diagnostics.GetTimeline(
            volume_id=volume_id, node_id=node_id, after=after, limit=limit, polling=polling
        )
        self.warnings.report([*response.warnings, *missing_events(response, limit)])
        return Timeline(response)

    def verify_rules(
        self, *, ignore: Sequence[str] = (), preset: str = "", enable: Sequence[str] = ()
    ) -> None:
        """Raise CallsNotAsExpected, an AssertionError, if the CO has violated the CSI spec.

        `ignore` lists rules to tolerate, such as "unchanged-retry". `preset="kubernetes"` tolerates
        the documented deviations of Kubernetes. `enable` lists optional checks, such as
        "no-backoff" or "all". They report warnings, so they raise only in strict mode.
        """
        result = self.journal.VerifyRules(
            ignore=_as_list(ignore), preset=preset, enable=_as_list(enable)
        )
        if not self.warnings.check(result).met:
            raise CallsNotAsExpected(f"the CO violated the CSI specification:\n{result.problem}")

    def mark(self) -> int:
        """Return the newest call's sequence number, to pass as `after` later."""
        run_id = self.state.GetServer().run_id
        return self._numbering.mark(self.journal.CountCalls().last_sequence, run_id)

    def _is_lost(self, mark: int) -> bool:
        """Return whether a mark precedes all calls of the server, whatever its number."""
        run_id = getattr(mark, "run_id", "")
        if is_lost := bool(run_id) and self._has_forgotten(run_id):
            self.warnings.notify(["after: the mark is from before a restart without --state"])
        return is_lost

    def _has_forgotten(self, run_id: str) -> bool:
        """Return whether the server has replaced that process without knowing of it."""
        return (
            self.state.GetServer().run_id != run_id
            and self.journal.CountCalls().last_sequence < FIRST_RESUMED_MARK
        )

    def expect_no_leaks(
        self, *, after: int = 0, timeout_seconds: float = 0, ignore: Sequence[LeakKind] = ()
    ) -> None:
        """Raise CallsNotAsExpected if resources that CSI calls created still exist.

        Pass a result of `mark()` as `after` to check only the resources that later calls created.
        `timeout_seconds` is how long to wait for the CO to clean up, and `ignore` lists the kinds
        of resource to tolerate.
        """
        after = 0 if self._is_lost(after) else current_number(after, self.warnings)
        result = self.journal.ExpectNoLeaks(
            after=after, timeout=duration(timeout_seconds), ignore=_as_list(ignore)
        )
        if not self.warnings.check(result).met:
            raise CallsNotAsExpected(f"the leak check failed:\n{result.problem}")

    def close(self) -> None:
        """Close the connection; calls in flight end with CANCELLED."""
        self._is_closed = True
        self.channel.close()

    def __enter__(self) -> Self:
        return self

    def __exit__(self, *error: object) -> None:
        self.close()

    def __repr__(self) -> str:
        return f"<ControlClient {self.endpoint}>"


def _report_cloud_warnings(reporter: WarningReporter, path: str, response: Any) -> None:
    if ".Cloud/" in path:
        reporter.check(response)


def _as_list(names: Sequence[str]) -> list[str]:
    return [names] if isinstance(names, str) else list(names)
