# A comment gives the source of each figure. Paths are relative to the repository in `source`.
source: kubernetes-sigs/alibaba-cloud-csi-driver at 8aacf900
date: "2026-12-25"
# NodeGetInfo in pkg/disk/nodeserver.go, and volumeCreate in pkg/disk/utils.go.
topology_keys:
  zone: topology.diskplugin.csi.alibabacloud.com/zone
  zone_aliases: [topology.kubernetes.io/zone]
  region: topology.kubernetes.io/region
  instance: alibabacloud.com/ecs-instance-id
  volume_keys: [topology.diskplugin.csi.alibabacloud.com/zone]
  regional_volume_keys: [topology.kubernetes.io/region]
# The region and its zone names are examples in the provider's format.
zones: ["{region}-h", "{region}-i", "{region}-j"]
# Both cn-hangzhou-a and ap-southeast-1a.
zone_suffixes: '-?[a-z]'
region_names: 'cn-[a-z]+?(?=-)|[a-z]{2}-[a-z]+-\d'
# The ID lengths are those in the test data of pkg/cloud/metadata.
id_formats:
  instance: "i-{serial:0>20}"
  boot_disk: "d-{hex:.20}"
  disk: "d-{hex:.20}"
  snapshot: "s-{hex:.20}"
# identityserver.go, controllerserver.go and nodeserver.go in pkg/disk, without feature gates.
capabilities:
  plugin: [CONTROLLER_SERVICE, VOLUME_ACCESSIBILITY_CONSTRAINTS, ONLINE]
  controller: [CREATE_DELETE_VOLUME, PUBLISH_UNPUBLISH_VOLUME, CREATE_DELETE_SNAPSHOT, EXPAND_VOLUME,
    MODIFY_VOLUME, LIST_SNAPSHOTS]
  node: [STAGE_UNSTAGE_VOLUME, EXPAND_VOLUME, GET_VOLUME_STATS]
# validateCapabilities in pkg/disk.
read_only_many_file_systems: true
# getDiskVolumeOptions, validateDiskType and parseMutableParameters in pkg/disk/utils.go.
parameters:
  known: ["*"]  # The real driver ignores unknown keys.
  exact_keys: [multiAttach, performanceLevel, provisionedIops, restrictToHpnZone, storageClusterId,
    type, volumeDeleteSnapshotRetentionDays, zoneId, zoneid]
  values:
    zoneid: {pattern: .+, expected: a comma-separated list of zones}
    performancelevel:
      pattern: '(PL[0-3](,PL[0-3])*)?'
      expected: a comma-separated list of PL0, PL1, PL2 and PL3
    provisionediops: integer
    volumedeletesnapshotretentiondays: integer
    restricttohpnzone: {pattern: 'never|always|', expected: never or always}
  rejected_combinations:
    - when: {storageclusterid: .+, performancelevel: ""}
      reason: storageClusterId requires performanceLevel
    - when: {$fs_type: .+}
      unless: {$fs_type: ext3|ext4|xfs|ntfs, $source: snapshot}
      reason: the fs_type must be ext3, ext4, xfs or ntfs
  rejected_access:
    - when: {$access_mode: MULTI_NODE_.*}
      unless: {multiattach: true|enabled}
      reason: a multi-node access mode requires multiAttach
  type_lists: {"": &available [cloud_ssd, cloud_efficiency], available: *available}
  zones: zoneid
  multi_attach: multiattach
  mutable:
    type: disk_type
    performanceLevel: [PL0, PL1, PL2, PL3]
    provisionedIops: integer
    burstingEnabled: boolean
    diskTags/*: string
    -diskTags/*: string
# parseSnapshotParameters in pkg/disk/controllerserver.go.
snapshot_parameters: {known: ["*"], exact_keys: [retentionDays], values: {retentiondays: integer}}
# NodeGetInfo in pkg/disk/nodeserver.go.
slot_rules: {network_interfaces_share_slots: false, boot_disk_uses_slot: true}
# The driver has neither a table nor a default: it asks the ECS API for each type's limit.
instance_names: 'ecs\.[a-z0-9-]+\.[a-z0-9]+'
cloud:
  region: cn-hangzhou
  default_disk_type: cloud_ssd
  # pkg/disk/category.go. Three replicas stand for the whole region.
  disk_types:
    cloud_essd: {}
    cloud_essd_entry: {}
    cloud_auto: {}
    cloud_ssd: {}
    cloud_efficiency: {}
    cloud_regional_disk_auto: {replicas: 3}
    cloud: {}
    cloud_essd_xc0: {}
    cloud_essd_xc1: {}
    cloud_pperf: {}
    cloud_sperf: {}
    elastic_ephemeral_disk_standard: {}
    elastic_ephemeral_disk_premium: {}
  instance_types:
    # DiskQuantity of DescribeInstanceTypes, which includes the system disk. Neither figure was
    # checked against the ECS API.
    ecs.g7.xlarge: {slots: 17}
    ecs.u1-c1m4.xlarge: {slots: 9}
# ECS shows its request rates only in each account's console, so only the batch size is set.
# That size is from memory.
rate_limits:
  describe_instances: {max_ids: 100}
  describe_disks: {max_ids: 100}
# mapAttachError in pkg/disk/cloud.go returns ABORTED for errors that it does not recognize. The
# other RPCs in pkg/disk/controllerserver.go return INTERNAL.
error_codes:
  SlotsExhausted: INTERNAL
  DiskTypeLimitExceeded: INTERNAL
  DiskTypeNotSupported: INTERNAL
  AttachedElsewhere: ABORTED
  TooManyAttachments: ABORTED
  ZoneMismatch: ABORTED
  ZoneFull: INTERNAL
  QuotaExceeded: INTERNAL
  DiskInUse: INTERNAL
rpc_error_codes:
  ControllerPublishVolume: &aborted {Throttled: ABORTED}
  ControllerUnpublishVolume: *aborted
  NodeStageVolume: *aborted
  NodeUnstageVolume: *aborted
  CreateVolume: &internal {Throttled: INTERNAL}
  DeleteVolume: *internal
  CreateSnapshot: *internal
  DeleteSnapshot: *internal
  # Unreleased: pkg/disk/node_info.go in huww98/alibaba-cloud-csi-driver at 3074ae4f.
  ControllerGetNodeInfo: {Throttled: NOT_FOUND}
  ControllerExpandVolume: {Throttled: INTERNAL, DiskNotFound: INTERNAL}
