"""Injects random faults and out-of-band attachments into a running driver."""

from __future__ import annotations

from collections.abc import Callable, Iterator, Sequence
from contextlib import ExitStack, suppress
from fnmatch import fnmatchcase
from random import Random  # noqa: TID251 - only as a type
from typing import Any

from mockdriver.client import ControlClient, ControlError
from mockdriver.control.v1.faults_pb2 import Fault
from mockdriver.durations import format_duration
from mockdriver.explore.kinds import LOST, REFUSED, TIMEOUT, installed
from mockdriver.explore.rpcs import RPCS
from mockdriver.runtime import WallRuntime

EXPIRY_MARGIN_SECONDS = 5.0
"""How long after the planned end of a run its faults expire.

A run deletes its faults when it ends, so the expiry matters only if this process is killed.
"""

_DETACH_PROBABILITY = 0.4

Event = dict[str, Any]
"""A progress record of a chaos run. Its `event` key names the type, such as `attached`."""


class Chaos:
    """One chaos run. The seed determines which calls get a fault and which disks are attached."""

    def __init__(self, control: ControlClient, seed: int, emit: Callable[[Event], None]) -> None:
        self._control = control
        self._emit = emit
        self._seed = seed
        self._runtime = WallRuntime(seed)
        self._prefix = f"chaos-{self._runtime.id}"
        self._disks: dict[str, str] = {}
        """Instance IDs by disk ID, for cleanup.

        A disk is recorded before Attach creates it, so it may not exist.
        """

    def run(
        self,
        seconds: float,
        *,
        rpcs: Sequence[str],
        probability: float,
        max_delay_seconds: float,
        attach_interval_seconds: float,
    ) -> None:
        """Inject faults for `seconds`, and periodically attach or remove an out-of-band disk.

        If `attach_interval_seconds` is 0, no disks are attached.
        """
        faults = list(self._faults(rpcs, probability, max_delay_seconds))
        for fault in faults:
            fault.lifetime = format_duration(seconds + EXPIRY_MARGIN_SECONDS)
        random = self._runtime.random("attachments")
        with installed(self._control, faults), ExitStack() as cleanup:
            cleanup.callback(self._report_faults)
            cleanup.callback(self._remove_disks)
            self._emit({"event": "started", "faults": len(faults), "seed": self._seed})
            ends_at = self._runtime.now() + seconds
            number = 0
            while (
                attach_interval_seconds and self._runtime.now() + attach_interval_seconds < ends_at
            ):
                self._runtime.sleep(attach_interval_seconds)
                number += 1
                self._change_attachments(random, f"{self._prefix}-{number}")
            self._runtime.sleep(ends_at - self._runtime.now())

    def _faults(
        self, patterns: Sequence[str], probability: float, max_delay_seconds: float
    ) -> Iterator[Fault]:
        actions = {"refused": REFUSED, "lost": LOST, "timeout": TIMEOUT}
        if max_delay_seconds:
            actions["delay"] = {"max_delay": format_duration(max_delay_seconds)}
        for rpc in RPCS:
            if any(fnmatchcase(rpc, pattern) for pattern in patterns):
                for kind, action in actions.items():
                    # Give each fault its own seed, or all would fire on the same calls.
                    seed = self._runtime.random(f"{rpc} {kind}").getrandbits(63)
                    name = f"{self._prefix}-{rpc}-{kind}"
                    yield Fault(name=name, rpc=rpc, probability=probability, seed=seed, **action)

    def _change_attachments(self, random: Random, new_disk: str) -> None:
        if self._disks and random.random() < _DETACH_PROBABILITY:
            self._remove_disk(next(iter(self._disks)))
            return
        instances = self._control.cloud.ListInstances.all().instances
        if not instances:
            return
        instance = self._disks[new_disk] = random.choice(instances).id
        try:
            self._control.cloud.Attach(instance=instance, disk=new_disk, immediately=True)
        except ControlError as error:
            if not error.error:
                raise
            del self._disks[new_disk]
            self._emit({"event": "not attached", "instance": instance, "error": error.error})
        else:
            self._emit({"event": "attached", "disk": new_disk, "instance": instance})

    def _remove_disks(self) -> None:
        for disk in list(self._disks):
            self._remove_disk(disk)

    def _remove_disk(self, disk: str) -> None:
        try:
            self._control.cloud.RemoveDisk(id=disk, force=True)
        except ControlError as error:
            if error.error != "DiskNotFound":
                raise
        self._emit({"event": "removed", "disk": disk, "instance": self._disks.pop(disk)})

    def _report_faults(self) -> None:
        with suppress(ControlError):
            for fault in self._control.faults.ListFaults().faults:
                if fault.name.startswith(f"{self._prefix}-") and fault.acted:
                    kind = fault.name.rpartition("-")[2]
                    self._emit(
                        {"event": "fired", "rpc": fault.rpc, "kind": kind, "times": fault.acted}
                    )
