source: kubernetes-sigs/aws-ebs-csi-driver at 429e202e, and its issues 2064 and 2105
date: "2026-11-29"
topology_keys: {zone: topology.ebs.csi.aws.com/zone, zone_aliases: [topology.kubernetes.io/zone]}
zones: ["{region}a", "{region}b", "{region}c"]
id_formats:
  instance: "i-{serial:0>17}"
  boot_disk: "vol-{hex:.17}"
  disk: "vol-{hex:.17}"
  snapshot: "snap-{hex:.17}"
slot_rules: {network_interfaces_share_slots: true, boot_disk_uses_slot: true}
cloud:
  region: us-east-1
  default_disk_type: gp3
  disk_types: {gp3: {}, gp2: {}, io1: {}, io2: {}, sc1: {}, st1: {}, standard: {}}
  instance_types:
    # Shared limits. The EBS driver's table has already subtracted the primary network interface,
    # GPUs and local disks, so its 27 for m5.large is 28 slots here.
    t3.medium: {slots: 28}
    t3.2xlarge: {slots: 28}
    m5.large: {slots: 28}
    m7g.large: {slots: 28}
    m5.metal: {slots: 32}
    m5d.large: {slots: 28, local_disks: 1}
    m5d.24xlarge: {slots: 28, local_disks: 4}
    i3en.24xlarge: {slots: 28, local_disks: 8}
    d3.8xlarge: {slots: 28, local_disks: 24}
    g4dn.xlarge: {slots: 28, gpus: 1, local_disks: 1}
    g5.xlarge: {slots: 28, gpus: 1, local_disks: 1}
    # These two limits do not follow from 28 slots, so their devices are not listed separately.
    g5.48xlarge: {slots: 10}
    inf1.24xlarge: {slots: 12}
    # Dedicated limits.
    m4.large: {slots: 39, network_interfaces_share_slots: false}
    m7i.large: {slots: 32, network_interfaces_share_slots: false}
    i8g.large: {slots: 32, network_interfaces_share_slots: false}
    m7i.16xlarge: {slots: 48, network_interfaces_share_slots: false}
    m7i.48xlarge: {slots: 128, network_interfaces_share_slots: false}
    p4d.24xlarge: {slots: 28, network_interfaces_share_slots: false}
    p5.48xlarge: {slots: 64, network_interfaces_share_slots: false}
rate_limits:
  describe_instances: &describe {burst: 100, per_second: 20, max_ids: 1000}
  describe_types: *describe
  describe_disks: *describe
  describe_snapshots: *describe
  attach: &mutate {burst: 50, per_second: 5}
  detach: *mutate
  create_disk: *mutate
  delete_disk: *mutate
  modify_disk: *mutate
  create_snapshot: *mutate
  delete_snapshot: *mutate
error_codes: {Throttled: INTERNAL, ZoneMismatch: INTERNAL}
