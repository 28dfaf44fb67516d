"""The driver's configuration, and the dependencies that its services share."""

from __future__ import annotations

from collections.abc import Callable, Iterator, Mapping, Sequence
from contextlib import contextmanager
from dataclasses import dataclass, field
from enum import StrEnum
from typing import TypeVar

from csi_spec import csi_pb2
from mockdriver.cloud import Cloud, Disk, DiskDescription, DiskSnapshot
from mockdriver.cloud.api import ClientToken
from mockdriver.cloud.errors import DiskNotFound
from mockdriver.cloud.resources import GIB
from mockdriver.driver import access
from mockdriver.driver.capabilities import (
    PUBLISH_UNPUBLISH_VOLUME,
    STAGE_UNSTAGE_VOLUME,
    VOLUME_ACCESSIBILITY_CONSTRAINTS,
    Capabilities,
)
from mockdriver.driver.cloud_client import CloudClient
from mockdriver.driver.in_flight import RpcContext
from mockdriver.driver.parameters import without_misspelled_keys
from mockdriver.driver.region_info import RegionInfo
from mockdriver.driver.topology import TopologyBuilder, TopologyKeys
from mockdriver.faults.engine import FaultEngine
from mockdriver.message_text import single_quoted
from mockdriver.mounts.contents import Contents
from mockdriver.mounts.directory_targets import DirectoryTargets
from mockdriver.mounts.mount_table import MountTables
from mockdriver.mounts.targets import Targets
from mockdriver.request_errors import OperationPending
from mockdriver.runtime import Runtime
from mockdriver.scenario.cloud_model import InstanceTemplate
from mockdriver.scenario.driver_model import DEFAULT_NAME
from mockdriver.scenario.joining import AutoJoin
from mockdriver.validation.field_types import MAX_CSI_BYTES

_Resource = TypeVar("_Resource", Disk, DiskSnapshot)


class NodeInfoReply(StrEnum):
    """How NodeGetInfo responds to a request that sets controller_get_node_info."""

    OMIT = "omit"
    FULL = "full"
    MISLEADING = "misleading"


@dataclass(frozen=True)
class DriverConfig:
    """The driver's settings. `name` is the CSI plugin name.

    If set, `topology_keys` and `mutable_parameters` replace the keys that the cloud provider's
    profile defines. `targets` manages the staging and target paths on nodes, and `contents` stores
    the data of volumes and snapshots. Both are in the configuration so that they survive a driver
    restart.
    """

    name: str = DEFAULT_NAME
    vendor_version: str = ""
    capabilities: Capabilities = field(default_factory=Capabilities)
    node_info_reply: NodeInfoReply = NodeInfoReply.OMIT
    targets: Targets = field(default_factory=DirectoryTargets)
    contents: Contents = field(default_factory=Contents)
    mutable_parameters: tuple[str, ...] | None = None
    provider_capabilities: bool = False
    reject_unknown_parameters: bool = False
    reject_multi_node_file_systems: bool = False
    topology_keys: TopologyKeys | None = None
    size_unit_bytes: int = GIB
    error_mapping: str = "spec"
    node_credentials: bool = True
    batch_lookups: bool = True
    max_volume_id_bytes: int = MAX_CSI_BYTES
    create_missing_directories: bool = False
    follow_symlinks: bool = False
    ignored_mount_options: tuple[str, ...] = ()
    instance_template: InstanceTemplate | None = None
    report_published_volumes: bool = True
    attach_on_stage: bool = False

    @property
    def attaches_disks(self) -> bool:
        """Whether a node can use a disk only after a publish or a stage has attached it."""
        return PUBLISH_UNPUBLISH_VOLUME in self.capabilities or (
            self.attach_on_stage and STAGE_UNSTAGE_VOLUME in self.capabilities
        )


class DriverContext:
    def __init__(
        self,
        config: DriverConfig,
        cloud: Cloud,
        runtime: Runtime,
        faults: FaultEngine,
        mounts: MountTables,
    ) -> None:
        self.config = config
        self.cloud = cloud
        self.client = CloudClient(cloud, runtime, faults)
        self.region = RegionInfo(cloud, config.instance_template)
        self.joining = AutoJoin(cloud, config.instance_template)
        self.has_topology = VOLUME_ACCESSIBILITY_CONSTRAINTS in config.capabilities
        self.topology = TopologyBuilder(
            cloud, config.name, config.topology_keys, enabled=self.has_topology
        )
        self.mounts = mounts
        self.targets = config.targets
        self.contents = config.contents
        # No lock is required, because every access is a single atomic dict operation.
        self._deletions: dict[RpcContext, Sequence[str]] = {}

    @property
    def uses_real_codes(self) -> bool:
        """Whether errors have the status codes of the cloud provider's real driver."""
        return self.config.error_mapping == self.region.settings.provider

    def effective_parameters(self, parameters: Mapping[str, str]) -> Mapping[str, str]:
        """Return the volume parameters that have an effect.

        A strict driver ignores a key in the wrong letter case if the real driver does.
        """
        if not self.config.reject_unknown_parameters:
            return parameters
        return without_misspelled_keys(self.region.provider.parameters, parameters)

    def check_file_system_modes(
        self, field: str, volume_capabilities: Sequence[csi_pb2.VolumeCapability]
    ) -> None:
        """Raise InvalidField for a mode that `reject_multi_node_file_systems` forbids."""
        if self.config.reject_multi_node_file_systems:
            allow_read_only = self.region.provider.read_only_many_file_systems
            access.check_single_node_file_systems(
                field, volume_capabilities, allow_read_only=allow_read_only
            )

    def describe_volume(self, volume_id: str, caller: RpcContext) -> DiskDescription:
        """Describe a volume's disk. Raises DiskNotFound, also for a boot disk."""
        description = self.client.describe_disk(volume_id, caller)
        if description.disk.boot:
            raise DiskNotFound([volume_id])
        return description

    def find_existing(
        self, find: Callable[[], list[_Resource]], caller: RpcContext
    ) -> list[_Resource]:
        """Run `find`, which looks up the resources that have the name of a create request.

        A create locks the name and a delete locks the ID, so one can overtake the other. This
        method and `deleting` keep an abandoned call from undoing the later one: a create would
        bring back a deleted volume, and a delete would remove one that a create has returned.
        """
        deletions = self._deletions.copy()  # A deletion can end during the lookup.
        found = find()
        if not found:
            caller.raise_if_abandoned()
        elif any(found[0].id in ids for ids in deletions.values()):
            raise OperationPending(f"another call is deleting {single_quoted(found[0].id)}")
        return found

    @contextmanager
    def copies(
        self, kind: str, source_ids: Sequence[str], token: ClientToken, zones: Sequence[str] = ()
    ) -> Iterator[list[str]]:
        """Copy the contents of disks or snapshots to new IDs, and yield those IDs.

        The `with` block must create the cloud resources with these IDs, using the client token
        `token`. Copying comes first, so that no incomplete resource is ever visible. The copies are
        removed afterwards unless `token.committed` shows that the cloud created the resources. An
        exception is no proof of failure, because the cloud can apply a change and still report an
        error.
        """
        ids = [self.client.new_id(kind, zones) for _ in source_ids]
        try:
            self.contents.copy(dict(zip(source_ids, ids, strict=True)))
            yield ids
        finally:
            if not token.committed:
                for id in ids:
                    self.contents.remove(id)

    @contextmanager
    def deleting(self, ids: Sequence[str], caller: RpcContext) -> Iterator[ClientToken]:
        """Yield a client token for the cloud call that deletes these disks or snapshots.

        Afterwards, their data is removed if the token shows that the cloud deleted them, even if
        the call reported an error.
        """
        token = ClientToken()
        self._deletions[caller] = ids
        try:
            caller.raise_if_abandoned()
            yield token
        finally:
            del self._deletions[caller]
            if token.committed:
                for id in ids:
                    self.contents.remove(id)
