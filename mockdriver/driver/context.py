"""What the services of one driver share."""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from contextlib import contextmanager
from dataclasses import dataclass, field
from enum import StrEnum

from csi_spec import csi_pb2
from mockdriver.cloud import Cloud, DiskDescription
from mockdriver.cloud.errors import DiskNotFound
from mockdriver.driver.capabilities import Capabilities
from mockdriver.driver.cloud_client import CloudClient
from mockdriver.driver.in_flight import RpcCaller
from mockdriver.driver.mounts.contents import Contents
from mockdriver.driver.mounts.directory_targets import DirectoryTargets
from mockdriver.driver.mounts.mount_table import MountTables
from mockdriver.driver.mounts.targets import Targets
from mockdriver.driver.topology import TopologyKeys
from mockdriver.faults.engine import FaultEngine
from mockdriver.runtime import Runtime
from mockdriver.scenario.driver_model import DEFAULT_MUTABLE_PARAMETERS, DEFAULT_NAME
from mockdriver.validation.kinds import MAX_CSI_BYTES


class NodeInfoReply(StrEnum):
    """What NodeGetInfo answers to a request with the flag controller_get_node_info."""

    OMIT = "omit"
    FULL = "full"
    MISLEADING = "misleading"


@dataclass(frozen=True)
class DriverConfig:
    """How the driver behaves; `name` is the CSI plugin name.

    Without `topology_keys` they are made of the name. `mutable_parameters` are the keys that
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
        self.topology_keys = config.topology_keys or TopologyKeys.generic(config.name)
        self.mounts = mounts
        self.targets = config.targets
        self.contents = config.contents

    def topology(self, zone: str) -> csi_pb2.Topology:
        return self.topology_keys.of_zone(zone, self.cloud.region)

    def size_of(self, disk_id: str) -> int:
        """Return a disk's size in bytes, without a cloud API call."""
        return self.cloud.look(lambda store: store.disks[disk_id].size_bytes)

    def describe_volume(self, volume_id: str, caller: RpcCaller) -> DiskDescription:
        """Describe a disk that is a volume; a boot disk is none. Raises DiskNotFound."""
        api = self.cloud.api
        description = self.client.call(api.describe_disk, volume_id, caller=caller)
        if description.disk.boot:
            raise DiskNotFound([volume_id])
        return description

    @contextmanager
    def copies(self, kind: str, source_ids: Sequence[str]) -> Iterator[list[str]]:
        """Give what is on disks or snapshots to new ids, one for each.

        The copy comes first, so that nobody sees a volume, or a snapshot, that is not whole. What
        the block then does not make has no contents either.
        """
        ids = [self.cloud.fresh_id(kind) for _ in source_ids]
        try:
            self.contents.copy(dict(zip(source_ids, ids, strict=True)))
            yield ids
        except BaseException:
            for id in ids:
                self.contents.remove(id)
            raise
