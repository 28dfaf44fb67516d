# A comment gives the source of each figure. Paths are relative to the repository in `source`.
source: kubernetes-sigs/gcp-compute-persistent-disk-csi-driver at b560165c, and its issue 1819
date: "2026-12-25"
# NodeGetInfo in pkg/gce-pd-csi-driver/node.go.
topology_keys: {zone: topology.gke.io/zone}
# The region and its zone names are examples in the provider's format.
zones: ["{region}-a", "{region}-b", "{region}-c"]
# The regions without a zone "a", from memory.
zones_by_region:
  europe-west1: [europe-west1-b, europe-west1-c, europe-west1-d]
  us-east1: [us-east1-b, us-east1-c, us-east1-d]
zone_suffixes: '-[a-z]'
region_names: '[a-z]+-(north|south|east|west|central)+\d+'
# The ID formats are in pkg/common/utils.go. A project of 30 characters and a disk name of 63 (the
# limits are from memory) exceed 128 bytes.
max_volume_id_bytes: 256
id_formats:
  instance: "projects/mock/zones/{zone}/instances/node-{serial}"
  boot_disk: "projects/mock/zones/{zone}/disks/boot-{hex:.16}"
  disk: "projects/mock/zones/{zone}/disks/disk-{serial}"
  regional_disk: "projects/mock/regions/{region}/disks/disk-{serial}"
  snapshot: "projects/mock/global/snapshots/snapshot-{serial}"
# gce-pd-driver.go and identity.go in pkg/gce-pd-csi-driver.
capabilities:
  plugin: [CONTROLLER_SERVICE, VOLUME_ACCESSIBILITY_CONSTRAINTS, ONLINE, OFFLINE]
  controller: [CREATE_DELETE_VOLUME, PUBLISH_UNPUBLISH_VOLUME, CREATE_DELETE_SNAPSHOT, EXPAND_VOLUME,
    MODIFY_VOLUME, CLONE_VOLUME, LIST_SNAPSHOTS, LIST_VOLUMES, LIST_VOLUMES_PUBLISHED_NODES,
    PUBLISH_READONLY]
  node: [STAGE_UNSTAGE_VOLUME, EXPAND_VOLUME, GET_VOLUME_STATS]
# validateVolumeCapability in pkg/gce-pd-csi-driver/utils.go.
read_only_many_file_systems: true
# pkg/parameters. The disk types of mutable keys are flags in deploy/kubernetes/base/controller.
parameters:
  known: [access-mode, availability-class, csiprovisionersecretname, csiprovisionersecretnamespace,
    data-cache-mode, data-cache-size, disk-encryption-kms-key, disk-type-preference,
    enable-confidential-storage, enable-multi-zone-provisioning, hyperdisk-type, labels, pd-type,
    provisioned-iops-on-create, provisioned-throughput-on-create, resource-tags, storage-pools,
    use-allowed-disk-topology]
  values:
    replication-type: {pattern: '(?i)none|regional-pd|', expected: none or regional-pd}
    availability-class:
      pattern: '(?i)none|regional-hard-failover'
      expected: none or regional-hard-failover
    disk-type-preference: {pattern: '(?i)hyperdisk-type|pd-type|', expected: hyperdisk-type or pd-type}
    data-cache-mode: [writeback, writethrough]
    data-cache-size: quantity
    provisioned-iops-on-create: quantity
    provisioned-throughput-on-create: quantity
    enable-confidential-storage: &boolean {pattern: '(?i)true|false', expected: true or false}
    enable-multi-zone-provisioning: *boolean
    labels: &labels
      pattern: '(\s*[^\W\dA-Z_][^\sA-Z=,./:]{0,62}\s*=\s*+[^\sA-Z=,./:]{0,63}\s*(,(?!$)|$))*'
      expected: lowercase labels in the form key1=value1,key2=value2
  # Also createVolumeInternal in pkg/gce-pd-csi-driver/controller.go.
  rejected_combinations:
    - when: {availability-class: regional-hard-failover}
      unless: {replication-type: regional-pd, $disk_type: hyperdisk-balanced-high-availability}
      reason: regional-hard-failover requires a regional disk
    - when: {enable-confidential-storage: "true", disk-encryption-kms-key: ""}
      reason: enable-confidential-storage requires disk-encryption-kms-key
    - &dynamic
      when: {hyperdisk-type: .+}
      unless: {type: dynamic}
      reason: hyperdisk-type, pd-type and disk-type-preference require the type dynamic
    - {<<: *dynamic, when: {pd-type: .+}}
    - {<<: *dynamic, when: {disk-type-preference: .+}}
    # getZoneFromSegment and pickZonesFromTopology there, without --fallback-requisite-zones.
    - when: {$lacks_zone: "true"}
      field: accessibility_requirements
      reason: every topology must have the driver's zone key, by default topology.gke.io/zone
    - when: {$replicas: "2", $requested_zones: "1"}
      field: accessibility_requirements
      reason: a regional disk requires topologies in two zones
    # createSingleDisk there.
    - when: {$changes_type: "true"}
      reason: a clone must have the disk type of its source
    - when: {$replicas: "1", $source_replicas: "2"}
      reason: a clone of a regional disk must be regional
  rejected_access:
    - when: {$access_mode: MULTI_NODE_SINGLE_WRITER}
      reason: MULTI_NODE_SINGLE_WRITER is not supported
    - when: {$access_mode: .*_READER_ONLY}
      unless: {$source: .+, $disk_type: hyperdisk-ml}
      reason: a read-only volume requires a volume_content_source or the type hyperdisk-ml
    - when: {$access_mode: .*_READER_ONLY, $disk_type: hyperdisk-balanced-high-availability}
      reason: hyperdisk-balanced-high-availability cannot be read-only
    - when: {$access_mode: MULTI_NODE_.*, $disk_type: hyperdisk-extreme|hyperdisk-throughput}
      reason: hyperdisk-extreme and hyperdisk-throughput support only single-node access modes
  lowercase_values: true
  type_choices:
    dynamic:
      defaults: {hyperdisk-type: hyperdisk-balanced, pd-type: pd-balanced}
      preference: disk-type-preference
  mutable_ignores_case: true
  mutable: {iops: quantity, throughput: quantity}
  mutable_disk_types:
    iops: [hyperdisk-balanced, hyperdisk-extreme]
    throughput: [hyperdisk-balanced, hyperdisk-throughput, hyperdisk-ml]
# ExtractAndDefaultSnapshotParameters in pkg/parameters.
snapshot_parameters:
  known: [image-family, labels, resource-tags, snapshot-type, storage-locations]
  values:
    labels: *labels
    snapshot-type: [snapshots, images]
    storage-locations:
      pattern: '(?i)\s*[a-z]+(-[a-z]+[0-9]{1,2})?\s*'
      expected: one region or multi-region, such as us-central1 or us
# The driver's figures have already subtracted the boot disk.
slot_rules: {network_interfaces_share_slots: false, boot_disk_uses_slot: false}
# The size is the number of vCPUs, or of GPUs in a name such as a4x-highgpu-4g.
instance_names: '(?P<family>[a-z][a-z0-9]*)-(?P<variant>[a-z]+(-(?P<size>\d{1,4})g?)?(-[a-z0-9]+)*|\d+(-[a-z0-9]+)*)'
# Slots: getVolumeLimits in pkg/gce-pd-csi-driver/node.go, and pkg/constants.
# Disk types: by generation, after deploy/kubernetes/overlays/node-labeler/configmap.yaml. Unlike
# that file, N2 refuses hyperdisk-balanced, and N4 and C4A refuse all Persistent Disk types.
default_slots: 127
instance_rules:
  # Shared-core types.
  - family: 'e2|f1|g1'
    variant: 'micro|small|medium'
    slots: 15
    disk_types: &pd [pd-standard, pd-balanced, pd-ssd, pd-extreme]
  # Generation 4, which takes only Hyperdisk.
  - family: 'n4[ad]?'
    variant: &sized '(standard|custom|high(mem|cpu|gpu)|(mega|ultra|hyper)mem|(mega|ultra|edge|max)gpu)-\d.*'
    slots: {8: 15, 16: 31}
    disk_types: &hyperdisk
      - hyperdisk-balanced
      - hyperdisk-balanced-high-availability
      - hyperdisk-extreme
      - hyperdisk-ml
      - hyperdisk-throughput
  - {family: c4, variant: *sized, slots: {2: 7, 4: 15, 24: 31, 48: 63, 96: 127}, disk_types: *hyperdisk}
  - {family: c4a, variant: *sized, slots: {2: 7, 8: 15, 48: 31, 72: 63}, disk_types: *hyperdisk}
  - {family: c4d, variant: *sized, slots: {2: 3, 4: 7, 8: 15, 96: 31, 192: 63, 384: 127}, disk_types: *hyperdisk}
  - {family: a4x, variant: '[a-z]+-metal', slots: 31, disk_types: *hyperdisk}
  - {family: a4x, variant: '[a-z]+-\d.*', slots: {1: 63, 2: 127}, disk_types: *hyperdisk}
  - {family: x4, slots: 39, disk_types: *hyperdisk}
  - {family: 'a4|g4|h4d|m4|ct6e|tpu7x', variant: *sized, slots: 127, disk_types: *hyperdisk}
  # Generation 3, which takes both kinds except pd-standard.
  - {family: c3, variant: '.*-metal', slots: 15, disk_types: *hyperdisk}
  # The Hyperdisk limits are from the driver's commit e9f4c486. Since a9acfff7, it reports 127 again.
  - family: 'c3d?'
    variant: *sized
    slots: 127
    lower_limits: {hyperdisk: {8: 15, 16: 31}}
    disk_types: &both [pd-balanced, pd-ssd, pd-extreme, hyperdisk-balanced, hyperdisk-balanced-high-availability, hyperdisk-extreme, hyperdisk-ml, hyperdisk-throughput]
  - {family: a3, variant: ultragpu-8g, slots: 127, disk_types: *both}
  - {family: 'a3|z3', variant: *sized, slots: 127, disk_types: *both, lower_limits: {hyperdisk: 31}}
  - {family: h3, variant: *sized, slots: 127, disk_types: *both, lower_limits: {hyperdisk: 7}}
  # Generations 1 and 2. N1 custom types have no family in their name.
  - {family: 'n1|e2|c2d?|t2a', variant: *sized, slots: 127, disk_types: *pd}
  - {family: e2, variant: 'custom-(micro|small|medium)-\d+', slots: 127, disk_types: *pd}
  - {family: custom, variant: '\d+-\d+(-ext)?', slots: 127, disk_types: *pd}
  - family: 'n2d?|t2d'
    variant: *sized
    slots: 127
    disk_types: [pd-standard, pd-balanced, pd-ssd, pd-extreme, hyperdisk-extreme, hyperdisk-throughput]
  # Memory-optimized and accelerator families, whose disk types are not restricted here.
  - {family: 'm[123]|[ag]2', variant: *sized, slots: 127}
  - {family: 'ct[345](l|p|lp)?', slots: 127}
cloud:
  region: us-central1
  # cloningLocationRequirements in pkg/gce-pd-csi-driver/controller.go.
  clones_stay_in_zone: true
  # pkg/parameters/parameters.go.
  default_disk_type: pd-standard
  regional_parameters: {replication-type: regional-pd}
  # The node labeler's ConfigMap, and IsRegional in pkg/parameters/types.go.
  disk_types:
    pd-standard: {}
    pd-balanced: {}
    pd-ssd: {}
    hyperdisk-balanced: {}
    pd-extreme: {}
    hyperdisk-balanced-high-availability: {replicas: 2}
    hyperdisk-extreme: {}
    hyperdisk-ml: {}
    hyperdisk-throughput: {}
  # Listed from the start, with the figures of the rules above.
  instance_types:
    e2-medium: {}
    n2-standard-4: {}
    n4-standard-4: {}
    n4-standard-8: {}
    n4-standard-16: {}
    n4d-standard-16: {}
    c4-standard-2: {}
    c4a-standard-8: {}
    c4d-standard-2: {}
# From memory: 1,500 requests per minute. The real quotas depend on the project and the method.
rate_limits:
  describe_instances: &per_minute {burst: 1500, per_second: 25}
  describe_types: *per_minute
  describe_disks: *per_minute
  describe_snapshots: *per_minute
  attach: *per_minute
  detach: *per_minute
  create_disk: *per_minute
  delete_disk: *per_minute
  modify_disk: *per_minute
  create_snapshot: *per_minute
  delete_snapshot: *per_minute
# CodeForError in pkg/common/utils.go, and codeForGCEOpError in
# pkg/gce-cloud-provider/compute/gce-compute.go. That a zone mismatch is HTTP 400 is from memory.
error_codes:
  AttachedElsewhere: INVALID_ARGUMENT
  TooManyAttachments: INVALID_ARGUMENT
  DiskInUse: INVALID_ARGUMENT
  ZoneMismatch: INVALID_ARGUMENT
  CloneElsewhere: INVALID_ARGUMENT
  ZoneFull: UNAVAILABLE
  SlotsExhausted: INVALID_ARGUMENT
  DiskTypeLimitExceeded: INVALID_ARGUMENT
  Throttled: RESOURCE_EXHAUSTED
rpc_error_codes:
  # insertConstructedDisk, in the same file, reports every failed insert operation as UNAVAILABLE.
  CreateVolume: {QuotaExceeded: UNAVAILABLE}
