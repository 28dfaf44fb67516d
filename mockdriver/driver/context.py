"""What the services of one driver share."""

from __future__ import annotations

from collections.abc import Iterator, Mapping, Sequence
from contextlib import contextmanager
from dataclasses import dataclass, field
from enum import StrEnum
from functools import cache, lru_cache

from csi_spec import csi_pb2
from mockdriver.cloud import Cloud, DiskDescription, Instance, InstanceState, InstanceType
from mockdriver.cloud.api import ClientToken
from mockdriver.cloud.errors import DiskNotFound, quoted
from mockdriver.cloud.resources import GIB, NO_TAGS
from mockdriver.driver.capabilities import VOLUME_ACCESSIBILITY_CONSTRAINTS, Capabilities
from mockdriver.driver.cloud_client import CloudClient
from mockdriver.driver.errors import NodeStopped
from mockdriver.driver.in_flight import RpcContext
from mockdriver.driver.mounts.contents import Contents
from mockdriver.driver.mounts.directory_targets import DirectoryTargets
from mockdriver.driver.mounts.mount_table import MountTables
from mockdriver.driver.mounts.targets import Targets
from mockdriver.driver.topology import TopologyKeys
from mockdriver.faults.engine import FaultEngine
from mockdriver.runtime import Runtime
from mockdriver.scenario.codec import record
from mockdriver.scenario.driver_model import DEFAULT_MUTABLE_PARAMETERS, DEFAULT_NAME
from mockdriver.scenario.provider_model import provider
from mockdriver.validation.field_types import MAX_CSI_BYTES

_zone_topology = lru_cache(maxsize=256)(TopologyKeys.of_zone)
"""Protobuf maps are slow to build and zones are few. Callers must not modify the result."""


class NodeInfoReply(StrEnum):
    """What NodeGetInfo answers to a request with the flag controller_get_node_info."""

    OMIT = "omit"
    FULL = "full"
    MISLEADING = "misleading"


@dataclass(frozen=True)
class DriverConfig:
    """How the driver behaves; `name` is the CSI plugin name.

    `topology_keys` override those of the provider. `mutable_parameters` are the keys that
    ControllerModifyVolume knows. `targets` and `contents` outlive the driver.
    """

    name: str = DEFAULT_NAME
    vendor_version: str = ""
    capabilities: Capabilities = field(default_factory=Capabilities)
    node_info_reply: NodeInfoReply = NodeInfoReply.OMIT
    targets: Targets = field(default_factory=DirectoryTargets)
    contents: Contents = field(default_factory=Contents)
    mutable_parameters: tuple[str, ...] = DEFAULT_MUTABLE_PARAMETERS
    topology_keys: TopologyKeys | None = None
    size_unit_bytes: int = GIB
    error_mapping: str = "spec"
    node_credentials: bool = True
    batch_lookups: bool = True
    max_volume_id_bytes: int = MAX_CSI_BYTES
    create_missing_directories: bool = False
    follow_symlinks: bool = False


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
        self.has_topology = VOLUME_ACCESSIBILITY_CONSTRAINTS in config.capabilities
        self.mounts = mounts
        self.targets = config.targets
        self.contents = config.contents

    @property
    def topology_keys(self) -> TopologyKeys:
        # Not fixed at start-up: a state file can replace the cloud, and with it the provider.
        return self.config.topology_keys or _default_keys(
            self.cloud.settings.provider, self.config.name
        )

    def topology(self, zone: str, extra: Mapping[str, str] = NO_TAGS) -> csi_pb2.Topology:
        """Return a zone's topology with extra segments, which never replace zone or region."""
        topology = _zone_topology(self.topology_keys, zone, self.cloud.region)
        return csi_pb2.Topology(segments={**extra, **topology.segments}) if extra else topology

    def node_topology(self, instance: Instance, type_: InstanceType) -> csi_pb2.Topology | None:
        """Return what a node reports. CSI forbids a topology without the topology capability."""
        if not self.has_topology:
            return None
        return self.topology(instance.zone, {**type_.topology, **instance.topology})

    def require_running(self, node_id: str | None) -> None:
        """Raise NodeStopped if the node's instance is stopped."""
        instance = self.cloud.inspect(lambda store: store.instances.get(node_id or ""))
        if instance is not None and instance.state is InstanceState.STOPPED:
            raise NodeStopped(
                f"the node plugin is down because instance {quoted(instance.id)} is stopped"
            )

    def size_of(self, disk_id: str) -> int:
        """Return a disk's size in bytes, without a cloud API call."""
        return self.cloud.inspect(lambda store: store.disks[disk_id].size_bytes)

    def describe_volume(self, volume_id: str, caller: RpcContext) -> DiskDescription:
        """Describe a disk that is a volume; a boot disk is none. Raises DiskNotFound."""
        api = self.cloud.api
        description = self.client.call(api.describe_disk, volume_id, caller=caller)
        if description.disk.boot:
            raise DiskNotFound([volume_id])
        return description

    @contextmanager
    def copies(
        self, kind: str, source_ids: Sequence[str], token: ClientToken, zones: Sequence[str] = ()
    ) -> Iterator[list[str]]:
        """Copy the contents of disks or snapshots to new ids, which the block then creates.

        Copying comes first, so that no incomplete resource is ever visible. The copies are removed
        unless the cloud commits `token`, which it may do and still report an error.
        """
        ids = [self.cloud.fresh_id(kind, zones) for _ in source_ids]
        try:
            self.contents.copy(dict(zip(source_ids, ids, strict=True)))
            yield ids
        finally:
            for id in () if token.committed else ids:
                self.contents.remove(id)

    @contextmanager
    def deleting(self, ids: Sequence[str]) -> Iterator[ClientToken]:
        """Yield a token to delete disks or snapshots; remove their contents if it commits."""
        token = ClientToken()
        try:
            yield token
        finally:
            for id in ids if token.committed else ():
                self.contents.remove(id)


@cache
def _default_keys(provider_name: str, driver_name: str) -> TopologyKeys:
    keys = provider(provider_name).topology_keys
    return TopologyKeys.generic(driver_name) if keys is None else record(TopologyKeys, keys)
