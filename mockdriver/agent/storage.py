"""Performs the controller's file operations on this node."""

from __future__ import annotations

import json
import logging
from collections.abc import Callable, Iterable
from contextlib import nullcontext
from pathlib import Path, PurePosixPath

from csi_spec import csi_pb2
from mockdriver.agent.config import AgentConfig
from mockdriver.cloud.errors import quoted
from mockdriver.driver.errors import DriverError, InvalidField, NodeUnavailable
from mockdriver.driver.mounts.bind_targets import BindTargets
from mockdriver.driver.mounts.directory_targets import DirectoryTargets
from mockdriver.driver.mounts.targets import Target, Targets
from mockdriver.driver.mounts.volume_mounts import CannotMount, VolumeMounts, require_mounts
from mockdriver.driver.mounts.volumes_directory import VolumesDirectory, is_claimed
from mockdriver.relay import relay_pb2 as pb
from mockdriver.relay.protocol import RESULTS, TARGET
from mockdriver.runtime import Runtime
from mockdriver.server.config import BIND, DIRECTORY, OptionError, option_errors

_READ_ONLY = ("usage", "is_published")

_log = logging.getLogger("mockdriver")


class NodeStorage:
    def __init__(
        self, runtime: Runtime, targets: Targets, volumes: VolumesDirectory | None = None
    ) -> None:
        """`volumes` is the node's own volumes directory, if it has one."""
        self._targets = targets
        self._volumes = volumes
        # The controller serializes a node's changes, but an operation can outlive its call.
        self._changing = runtime.lock()

    def perform(
        self, operation: pb.Operation, call: pb.Call, is_active: Callable[[], bool]
    ) -> pb.Result:
        """Run an operation that the controller's `RemoteTargets` sent during `call`."""
        try:
            return self._perform(operation, call, is_active)
        except Exception as error:
            if not isinstance(error, DriverError):
                _log.exception("the operation %r failed unexpectedly", operation.name)
            attributes = json.dumps(vars(error), default=str).encode()
            return pb.Result(value=attributes, error=type(error).__name__, message=str(error))

    def _perform(
        self, operation: pb.Operation, call: pb.Call, is_active: Callable[[], bool]
    ) -> pb.Result:
        serializer = RESULTS[operation.name]
        target = TARGET.validate_json(operation.target)
        _require_requested(target, call)
        with nullcontext() if operation.name in _READ_ONLY else self._changing:
            if not is_active():
                raise NodeUnavailable("the call ended before the operation started")
            had_data = bool(self._volumes and self._volumes.mounts.data(target.volume_id).kind)
            value = self._dispatch(operation.name, target)
        return pb.Result(value=serializer.dump_json(value), had_data=had_data)

    def _dispatch(self, name: str, target: Target) -> object:
        methods: dict[str, Callable[[Target], object]] = {
            "stage": self._targets.stage,
            "publish": self._targets.publish,
            "unpublish": self._targets.unpublish,
            "is_published": self._targets.is_published,
            "usage": self._targets.usage,
            "grow": self._targets.grow,
        }
        return methods[name](target)

    def reclaim(self, ids: Iterable[str]) -> list[str]:
        """Remove the data of deleted volumes, and return the IDs for which that succeeded."""
        reclaimed = []
        for id in filter(None, ids):  # An empty ID would name the whole directory.
            try:
                if self._volumes is not None:
                    self._volumes.remove(id)
                reclaimed.append(id)
            except DriverError as error:
                _log.warning("cannot remove the data of a deleted volume: %s", error)
        return reclaimed


def open_storage(config: AgentConfig, runtime: Runtime) -> NodeStorage:
    """Prepare the kind of mounts that the options select. Raises OptionError."""
    if config.node_mounts == DIRECTORY:
        return NodeStorage(runtime, DirectoryTargets(for_kubelet=bool(config.registration_dir)))
    if config.node_mounts != BIND:
        return NodeStorage(runtime, Targets())
    directory = (config.volumes_dir or Path(f"{config.endpoint}.volumes")).absolute()
    with option_errors("--node-mounts", CannotMount):
        require_mounts()
    if not config.shared_volumes:
        with option_errors("--volumes-dir", CannotMount):
            volumes = VolumesDirectory(directory)
        return NodeStorage(runtime, BindTargets(volumes.mounts), volumes)
    if not is_claimed(directory):
        raise OptionError(
            "--shared-volumes",
            f"{directory} is not the directory that the controller uses; all nodes must share "
            "that directory and one kernel",
        )
    return NodeStorage(runtime, BindTargets(VolumeMounts(directory)))


def _require_requested(target: Target, call: pb.Call) -> None:
    """Allow only the paths in the kubelet's request, because the agent is privileged."""
    request = getattr(csi_pb2, f"{call.rpc}Request").FromString(call.request)
    paths = [value for field, value in request.ListFields() if field.name.endswith("_path")]
    if _parts(target.path) not in map(_parts, paths):
        raise InvalidField("path", f"{quoted(target.path)} is not in the {call.rpc} request")


def _parts(path: str) -> tuple[str, ...]:
    return PurePosixPath(path.lstrip("/")).parts
