source: kubernetes-sigs/gcp-compute-persistent-disk-csi-driver at b560165c, and its issue 1819
date: "2026-11-29"
topology_keys: {zone: topology.gke.io/zone}
zones: ["{region}-a", "{region}-b", "{region}-c"]
id_formats:
  instance: "projects/mock/zones/{zone}/instances/node-{serial}"
  boot_disk: "projects/mock/zones/{zone}/disks/boot-{hex:.16}"
  disk: "projects/mock/zones/{zone}/disks/disk-{serial}"
  regional_disk: "projects/mock/regions/{region}/disks/disk-{serial}"
  snapshot: "projects/mock/global/snapshots/snapshot-{serial}"
# The driver's figures have already subtracted the boot disk.
slot_rules: {network_interfaces_share_slots: false, boot_disk_uses_slot: false}
cloud:
  region: us-central1
  default_disk_type: pd-standard
  regional_parameters: {replication-type: regional-pd}
  disk_types: {pd-standard: {}, pd-balanced: {}, pd-ssd: {}, hyperdisk-balanced: {}}
  instance_types:
    e2-medium: {slots: 15, disk_types: {pd-standard: 15, pd-balanced: 15, pd-ssd: 15}}
    n2-standard-4: {slots: 127, disk_types: {pd-standard: 127, pd-balanced: 127, pd-ssd: 127}}
    n4-standard-4: {slots: 15, disk_types: {hyperdisk-balanced: 15}}
    n4-standard-8: {slots: 15, disk_types: {hyperdisk-balanced: 15}}
    n4-standard-16: {slots: 31, disk_types: {hyperdisk-balanced: 31}}
    n4d-standard-16: {slots: 31, disk_types: {hyperdisk-balanced: 31}}
    c4-standard-2: {slots: 7, disk_types: {hyperdisk-balanced: 7}}
    c4a-standard-8: {slots: 15, disk_types: {hyperdisk-balanced: 15}}
    c4d-standard-2: {slots: 3, disk_types: {hyperdisk-balanced: 3}}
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
error_codes:
  SlotsExhausted: INVALID_ARGUMENT
  DiskTypeLimitExceeded: INVALID_ARGUMENT
  Throttled: RESOURCE_EXHAUSTED
