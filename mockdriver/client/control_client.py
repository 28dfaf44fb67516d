"""The client of the whole control API."""

from __future__ import annotations

from collections.abc import Sequence
from pathlib import Path
from typing import Self, TypedDict, Unpack

import grpc

from mockdriver.client import control_rpcs, deprecated
from mockdriver.client.calls import CallFilter, Calls, CallsNotAsExpected
from mockdriver.client.control_rpcs import CallConditions
from mockdriver.client.encoding import Duration, duration
from mockdriver.client.errors import ControlError
from mockdriver.client.faults import Faults
from mockdriver.client.names_of_rpcs import RpcName, RpcPattern
from mockdriver.client.rpc import TRANSITION_SECONDS, Connection
from mockdriver.control.v1 import cloud_pb2, state_pb2
from mockdriver.deprecated import with_attributes

DEADLINE_SECONDS = 10.0
"""How long a call may take that does not wait for anything."""


class Detaching(TypedDict, total=False):
    """How a disk is detached."""

    wait: bool
    """Answer only when the transition has ended."""
    immediately: bool
    """Without a transition."""
    force: bool
    """Although the cloud would refuse."""


class Attaching(Detaching, total=False):
    """How a disk is attached."""

    published: bool
    """As if the driver had published it."""


@with_attributes(deprecated.CLOUD)
class Cloud(control_rpcs.Cloud):
    """The cloud behind a mock. Nothing here counts as a call of the cloud's API, nor as a read.

    Changes that the cloud would refuse raise ControlError, its `error` being the name of the
    cloud's error, "SlotsExhausted" for one; `force=True` makes them anyway.
    """

    def __init__(self, connection: Connection) -> None:
        super().__init__(connection)
        self._deadline_seconds = connection.deadline_seconds

    def _deadline(self, how: Detaching, wait_seconds: float) -> float:
        return self._deadline_seconds + (wait_seconds if how.get("wait") else 0)

    def attach(
        self,
        instance: str,
        disk: str,
        *,
        wait_seconds: float = TRANSITION_SECONDS,
        **how: Unpack[Attaching],
    ) -> cloud_pb2.Attachment:
        """Attach a disk out of band; one that is not there is made, in the instance's zone."""
        return self.Attach.within(self._deadline(how, wait_seconds))(
            instance=instance, disk=disk, **how
        )

    def detach(
        self,
        instance: str,
        disk: str,
        *,
        wait_seconds: float = TRANSITION_SECONDS,
        **how: Unpack[Detaching],
    ) -> cloud_pb2.Attachment | None:
        """Detach a disk out of band; return the attachment as it is now, None once it is gone."""
        answer = self.Detach.within(self._deadline(how, wait_seconds))(
            instance=instance, disk=disk, **how
        )
        return answer.attachment if answer.HasField("attachment") else None


@with_attributes(deprecated.STATE)
class State(control_rpcs.State):
    """The loaded scenario, state snapshots and server information."""


@with_attributes(deprecated.CLOCK)
class Clock(control_rpcs.Clock):
    """The clock that transitions, quotas and delays go by."""

    def advance(self, by: Duration) -> state_pb2.ClockReading:
        """Move the clock forward, by seconds, "1m30s" or a timedelta."""
        return self.AdvanceClock(by=duration(by))


class ControlClient:
    """Steers a running mock; close it, or use it in a `with` block.

    Each service has all RPCs of the API, `control.cloud.AddInstance(id="i-9")`, and a few methods
    that do more than one RPC does. Each call has a deadline, and raises ControlError. Connecting is
    left to the first. Threads may share a client.
    """

    def __init__(self, endpoint: str | Path, *, deadline_seconds: float = DEADLINE_SECONDS) -> None:
        """Take the endpoint of the control API, by default that of CSI.

        `deadline_seconds` is how long a call may take, beyond what it is told to wait. Raises
        EndpointMistake.
        """
        connection = Connection(endpoint, deadline_seconds, ControlError)
        self.endpoint = connection.endpoint
        """Where it is connected to, as in `unix:///run/csi.sock`."""
        self.channel: grpc.Channel = connection.channel
        """The connection, for stubs of one's own."""
        self.cloud = Cloud(connection)
        """What there is in the cloud, and changes out of band."""
        self.faults = Faults(connection)
        """What goes wrong on purpose."""
        self.journal = control_rpcs.Journal(connection)
        """What the driver was asked, and what it answered; see `calls` too."""
        self.state = State(connection)
        """Scenario, reset, snapshots, the server itself."""
        self.clock = Clock(connection)

    @deprecated.with_journal_methods
    def calls(self, rpc: RpcName | RpcPattern = "*", **filter: Unpack[CallConditions]) -> Calls:
        """Return the calls that the driver was asked: those of an RPC (`*`, `?` as in a shell).

        `control.calls("NodeGetInfo").count`, or with a filter: `code="!OK"`, `node_id="i-1"`,
        `request={"volume_id": "pvc-1"}`.
        """
        return Calls(self.journal, CallFilter(rpc=rpc, **filter))

    def verify_rules(self, *, ignore: Sequence[str] = ()) -> None:
        """Raise CallsNotAsExpected, an AssertionError, if the CO has broken a rule of CSI.

        `ignore` lists rules to tolerate, such as "unchanged-retry".
        """
        result = self.journal.VerifyRules(ignore=[ignore] if isinstance(ignore, str) else ignore)
        if not result.met:
            raise CallsNotAsExpected(f"the CO violated the CSI specification:\n{result.problem}")

    def close(self) -> None:
        """Close the connection; calls in flight end with CANCELLED."""
        self.channel.close()

    def __enter__(self) -> Self:
        return self

    def __exit__(self, *error: object) -> None:
        self.close()

    def __repr__(self) -> str:
        return f"<ControlClient {self.endpoint}>"
