"""Performs the controller's file operations on this node."""

from __future__ import annotations

import json
import logging
from collections.abc import Callable, Iterable
from contextlib import nullcontext, suppress
from pathlib import Path, PurePosixPath

from csi_spec import csi_pb2
from mockdriver.agent.config import AgentConfig
from mockdriver.message_text import single_quoted
from mockdriver.mounts import ownership
from mockdriver.mounts.bind_targets import BindTargets
from mockdriver.mounts.claim_file import is_claimed
from mockdriver.mounts.directory_targets import DirectoryTargets
from mockdriver.mounts.targets import Target, Targets
from mockdriver.mounts.volume_data import locked
from mockdriver.mounts.volume_mounts import (
    CannotMount,
    VolumeMounts,
    reporting_errors,
    require_mounts,
)
from mockdriver.mounts.volumes_directory import VolumesDirectory
from mockdriver.relay import relay_pb2 as pb
from mockdriver.relay.protocol import RESULTS, TARGET
from mockdriver.request_errors import DriverError, InvalidField, NodeUnavailable, NotUsable
from mockdriver.runtime import Runtime
from mockdriver.server.config import BIND, DIRECTORY, OptionError, option_errors
from mockdriver.state.ownership.volume_claim import TEMPORARY

_READ_ONLY = ("usage", "is_published")
_USES_DATA = ("stage", "publish", "grow")

_log = logging.getLogger("mockdriver")


class NodeStorage:
    def __init__(
        self,
        runtime: Runtime,
        targets: Targets,
        mounts: VolumeMounts | None = None,
        volumes: VolumesDirectory | None = None,
    ) -> None:
        """`mounts` and `volumes` are None unless the agent runs with `--node-mounts bind`.

        `volumes` is the agent's own volumes directory. With --shared-volumes, the directory belongs
        to the controller, so `volumes` is None even in bind mode.
        """
        self._targets = targets
        self._mounts = mounts
        self._volumes = volumes
        self._logged_problems: set[str] = set()
        # Serializes the operations that change files or mounts. The controller sends them one at a
        # time, but an operation can still be running here after its CSI call was cancelled.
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
        # A publish must not trust a target that a canceled unpublish is still removing.
        only_reads = operation.name in _READ_ONLY and call.rpc != "NodePublishVolume"
        with nullcontext() if only_reads else self._changing:
            if not is_active():
                raise NodeUnavailable("the call ended before the operation started")
            self._check_owner(operation, target)
            had_data = bool(self._volumes and self._volumes.mounts.data(target.volume_id).kind)
            value = self._dispatch(operation.name, target)
        return pb.Result(value=serializer.dump_json(value), had_data=had_data)

    def _check_owner(self, operation: pb.Operation, target: Target) -> None:
        """Raise NotUsable if the operation would use the data of another volume."""
        if self._mounts is None or operation.name not in _USES_DATA or target.use.ephemeral:
            return
        id, token = target.volume_id, operation.token
        directory = self._mounts.data(id).directory
        with reporting_errors(id):
            if self._is_data_of_a_server(directory):
                raise ownership.foreign_data_error(id, single_quoted(str(directory)))
            ownership.require_not_foreign(directory, id, token)
            if operation.name == "grow":
                return
            if self._volumes is not None:
                ownership.acquire(directory, id, token)
            else:
                _require_shared(directory, token)

    def _is_data_of_a_server(self, directory: Path) -> bool:
        """Return whether a volume's directory holds data from an older `mockdriver serve --state`.

        Older releases wrote no ownership tokens (see ownership.py), so the data of a server looks
        like that of an agent. The difference is that only a server with a state file records a
        permanent owner for the enclosing volumes directory.
        """
        return (
            self._volumes is not None
            and not ownership.stored_token(directory)
            and ownership.is_foreign(directory, None)
            and self._volumes.owner() not in ("", TEMPORARY)
        )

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

    def reclaim(self, deletions: Iterable[pb.Deletion]) -> list[pb.Deletion]:
        """Remove the data of deleted volumes, and return the deletions that are complete."""
        completed, problems = [], set()
        for deletion in deletions:
            kept = self._remove(deletion.volume_id, deletion.token)
            if kept is not None:
                problems.add(str(kept))
            if kept is None or kept.is_foreign:
                completed.append(deletion)
        for problem in sorted(problems - self._logged_problems):
            _log.warning("%s", problem)
        self._logged_problems = problems
        return completed

    def _remove(self, id: str, token: str) -> ownership.Kept | None:
        if self._mounts is None or not id:  # An empty ID would name the whole directory.
            return None
        directory = self._mounts.data(id).directory
        try:
            with reporting_errors(id):
                if self._volumes is not None:
                    proof = None if self._is_data_of_a_server(directory) else token
                    return ownership.delete(directory, proof, self._mounts)
                # The controller deletes shared data. This node only confirms that it has no mounts.
                _require_shared(directory, token)
                with suppress(FileNotFoundError), locked(directory):
                    self._mounts.release_unmounted_devices(directory)
                    for mount in self._mounts.mounts_of(directory).values():
                        return ownership.Kept(directory, f"it is still mounted at {mount.point}")
        except DriverError as error:
            return ownership.Kept(directory, str(error))
        return None

    def abandon(self) -> None:
        """Release the volumes directory after a failed start, if it was never used."""
        if self._volumes is not None:
            self._volumes.abandon()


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
            volumes = VolumesDirectory(directory, config.node)
        return NodeStorage(runtime, BindTargets(volumes.mounts), volumes.mounts, volumes)
    if not is_claimed(directory):
        raise OptionError(
            "--shared-volumes",
            f"{directory} is not the directory that the controller uses; all nodes must share "
            "that directory and one kernel",
        )
    mounts = VolumeMounts(directory, config.node)
    return NodeStorage(runtime, BindTargets(mounts), mounts)


def _require_shared(directory: Path, token: str) -> None:
    """Raise NotUsable unless a volume's directory has the token that the controller wrote."""
    if token != (ownership.stored_token(directory) or ownership.LEGACY):
        raise NotUsable(
            f"{single_quoted(str(directory.parent))} is not the directory that the "
            "controller uses; check the agent's --volumes-dir"
        )


def _require_requested(target: Target, call: pb.Call) -> None:
    """Raise InvalidField unless the target's path appears in the kubelet's request.

    The agent is privileged, so it must not let the controller choose arbitrary paths on the node.
    """
    request = getattr(csi_pb2, f"{call.rpc}Request").FromString(call.request)
    paths = [value for field, value in request.ListFields() if field.name.endswith("_path")]
    if _parts(target.path) not in map(_parts, paths):
        raise InvalidField("path", f"{single_quoted(target.path)} is not in the {call.rpc} request")


def _parts(path: str) -> tuple[str, ...]:
    return PurePosixPath(path.lstrip("/")).parts
