# What Kubernetes' storage suite is told of the driver. The format is driverDefinition in
# test/e2e/storage/external/external.go of Kubernetes, the capabilities are in its
# test/e2e/storage/framework/testdriver.go.
StorageClass: {FromExistingClassName: mock}
VolumeAttributesClass: {FromExistingClassName: mock}
SnapshotClass: {FromName: true}
GroupSnapshotClass: {FromName: true}
InlineVolumes: [{Shared: false}]
DriverInfo:
  Name: mock.csi.example.com
  SupportedSizeRange: {Min: 1Gi}
  SupportedFsType: {"": {}, ext4: {}, xfs: {}}
  TopologyKeys: [topology.mock.csi.example.com/region, topology.mock.csi.example.com/zone]
  SupportedMountOption: {noatime: {}}
  Capabilities:
    persistence: true
    block: true
    fsGroup: true
    volumeMountGroup: true
    exec: true
    multipods: true
    RWX: true
    capReadOnlyMany: true
    volumeLimits: true
    topology: true
    capacity: true
    readWriteOncePod: true
    multiplePVsSameID: true
    pvcDataSource: true
    snapshotDataSource: true
    groupSnapshot: true
    FSResizeFromSourceNotSupported: true  # without fsType a volume is a folder, as large as its disk
    controllerExpansion: true
    nodeExpansion: true
  StressTestOptions: {NumPods: 3, NumRestarts: 2}
  VolumeSnapshotStressTestOptions: {NumPods: 3, NumSnapshots: 2}
  VolumeGroupSnapshotStressTestOptions: {NumPods: 3, NumSnapshots: 2}
# A pod is ready in seconds here; the suite's own limits, up to 15 minutes, would make failures slow.
Timeouts:
  PodStart: 180s  # an init container may write files for a minute
  PodStartShort: 30s
  PodStartSlow: 240s
  PodDelete: 60s
  ClaimProvision: 60s
  ClaimProvisionShort: 30s
  ClaimBound: 60s
  DataSourceProvision: 60s
  PVBound: 60s
  PVCreate: 60s
  PVDelete: 60s
  PVDeleteSlow: 60s
  PVReclaim: 60s
  SnapshotCreate: 60s
  SnapshotDelete: 60s
