"""Read a driver's CSI calls from its journal file."""

from __future__ import annotations

import json
from collections.abc import Iterator
from contextlib import contextmanager
from dataclasses import dataclass, field
from pathlib import Path

from cluster.objects.kinds import Json
from cluster.waiting import wait_until


@dataclass(frozen=True)
class Call:
    """A completed CSI call.

    `node_id` is the node that the request names, or the node whose socket received the call.
    """

    rpc: str
    code: str
    node_id: str | None = None
    request: Json = field(default_factory=dict)
    response: Json = field(default_factory=dict)

    @property
    def volume_id(self) -> str | None:
        """The volume id in the request or the response."""
        volume: str | None = self.request.get("volume_id") or self.response.get("volume", {}).get(
            "volume_id"
        )
        return volume


@dataclass(frozen=True)
class Calls:
    """A driver's calls across restarts, oldest first. Each query rereads the journal."""

    journal: Path

    def all(self) -> list[Call]:
        return list(self._read())

    def matching(
        self, rpc: str | None = None, *, volume_id: str | None = None, code: str | None = None
    ) -> list[Call]:
        """Return the calls that match all of the given filters."""
        return [
            call
            for call in self._read()
            if rpc in (None, call.rpc)
            and volume_id in (None, call.volume_id)
            and code in (None, call.code)
        ]

    def wait_for(
        self, rpc: str, *, volume_id: str | None = None, code: str = "OK", more_than: int = 0
    ) -> list[Call]:
        """Wait until more than `more_than` calls match, and return them.

        The journal is written shortly after a call completes, so use this instead of `matching` to
        assert that a call happened.
        """

        def poll() -> list[Call] | None:
            calls = self.matching(rpc, volume_id=volume_id, code=code)
            return calls if len(calls) > more_than else None

        return wait_until(poll, f"{rpc} with {code}, more than {more_than} times")

    @contextmanager
    def registering_again(self) -> Iterator[None]:
        """After the block, wait until the only kubelet reports another successful registration.

        The CSINode cannot show this, because it keeps its entry during a restart. The kubelet sends
        its report after it has written the CSINode.
        """

        def registrations() -> int:
            calls = self.matching("NotifyRegistrationStatus")
            return sum(bool(call.request.get("plugin_registered")) for call in calls)

        before = wait_until(registrations, "the kubelet reports the first registration")
        yield
        wait_until(lambda: registrations() > before, "the kubelet reports another registration")

    def order(self, volume_id: str, *, until: str) -> list[str]:
        """Return the names of the RPCs that succeeded for a volume, in order.

        First waits until the RPC named by `until` has succeeded for the volume. Sidecars and the
        kubelet may repeat any RPC, so only the first success of each is listed. Polling for
        statistics and health is omitted, because it can happen at any time.
        """

        def poll() -> list[str] | None:
            rpcs = [call.rpc for call in self.matching(volume_id=volume_id, code="OK")]
            steps = [rpc for rpc in rpcs if not rpc.endswith(("Stats", "Health"))]
            return list(dict.fromkeys(steps)) if until in rpcs else None

        return wait_until(poll, f"{until} of {volume_id} is OK")

    def _read(self) -> Iterator[Call]:
        with self.journal.open(encoding="utf-8") as lines:
            for line in lines:
                if not line.endswith("\n"):  # the driver is still writing this line
                    continue
                entry = json.loads(line)
                yield Call(
                    rpc=entry["rpc"],
                    code=entry["code"],
                    node_id=entry["node_id"] or (entry["request"] or {}).get("node_id"),
                    request=entry["request"],
                    response=entry["response"],
                )
