# A comment gives the source of each figure. Paths are relative to the repository in `source`.
source: kubernetes-sigs/aws-ebs-csi-driver at 429e202e, and its issues 2064 and 2105
date: "2026-12-25"
# NodeGetInfo in pkg/driver/node.go, and newCreateVolumeResponse in pkg/driver/controller.go.
topology_keys:
  zone: topology.ebs.csi.aws.com/zone
  zone_aliases: [topology.kubernetes.io/zone]
  node_segments: {kubernetes.io/os: linux}
  volume_keys: [topology.kubernetes.io/zone]
# The region and its zone names are examples in the provider's format.
zones: ["{region}a", "{region}b", "{region}c"]
# Availability Zones, Local Zones (us-east-1-bos-1a) and Wavelength Zones, from memory.
zone_suffixes: '[a-z]|-[a-z]{3}-\d[a-z]|-wl\d-[a-z]{3}\d?-wlz-\d'
region_names: '[a-z]{2}(-[a-z]{3,})+-\d'
# The ID lengths are from memory.
id_formats:
  instance: "i-{serial:0>17}"
  boot_disk: "vol-{hex:.17}"
  disk: "vol-{hex:.17}"
  snapshot: "snap-{hex:.17}"
# identity.go, controller.go and node.go in pkg/driver. The real driver expands attached volumes
# without reporting ONLINE, which this driver needs for that.
capabilities:
  plugin: [CONTROLLER_SERVICE, VOLUME_ACCESSIBILITY_CONSTRAINTS, ONLINE]
  controller: [CREATE_DELETE_VOLUME, PUBLISH_UNPUBLISH_VOLUME, CREATE_DELETE_SNAPSHOT, EXPAND_VOLUME,
    MODIFY_VOLUME, CLONE_VOLUME, LIST_SNAPSHOTS]
  node: [STAGE_UNSTAGE_VOLUME, EXPAND_VOLUME, GET_VOLUME_STATS]
# pkg/driver/constants.go, and parseModifyVolumeParameters in controller_modify_volume.go.
parameters:
  known: [allowautoiopsincreaseonmodify, allowautoiopspergbincrease, blockattachuntilinitialized,
    blockexpress, blocksize, bytesperinode, encrypted, ext4bigalloc, ext4clustersize,
    ext4encryptionsupport, fstype, inodesize, iops, iopspergb, kmskeyid, numberofinodes,
    throughput, volumeinitializationrate]
  exact_keys: [tagSpecification*]
  # CreateVolume in pkg/driver/controller.go.
  values:
    iops: integer
    iopspergb: integer
    throughput: integer
    volumeinitializationrate: integer
    # The reserved keys are in validateExtraTags in pkg/driver/validation.go.
    tagspecification*: &tag
      pattern: '(?s)(?!CSIVolume(Snapshot)?Name=|kubernetes\.io|ebs\.csi\.aws\.com/)[^=]+=.*'
      expected: a tag in the form key=value, whose key is not CSIVolumeName or CSIVolumeSnapshotName
        and does not start with kubernetes.io or ebs.csi.aws.com/
    tagdeletion*:
      pattern: '(?s)(?!CSIVolume(Snapshot)?Name$|kubernetes\.io|ebs\.csi\.aws\.com/).*'
      expected: a tag key that the driver does not reserve
    blocksize: &alphanumeric {pattern: '[a-zA-Z0-9]*', expected: letters and digits}
    bytesperinode: *alphanumeric
    ext4clustersize: *alphanumeric
    inodesize: *alphanumeric
    numberofinodes: *alphanumeric
  rejected_combinations:
    - when: {ext4clustersize: .+}
      unless: {ext4bigalloc: "true"}
      reason: ext4ClusterSize requires ext4BigAlloc
    - when: {$source: volume, encrypted: .+}
      unless: {encrypted: "true"}
      reason: a clone cannot be unencrypted
    # CreateDisk in pkg/cloud/cloud.go.
    - when: {iops: &positive '\+?0*[1-9]\d*', iopspergb: *positive}
      reason: iops and iopsPerGB cannot be combined
      code: ABORTED
    # validateFormattingOption in pkg/driver/controller.go, and FileSystemConfigs in constants.go.
    - &sizes
      when: {blocksize: .+, $format: block|ntfs}
      reason: blockSize and inodeSize do not apply to block volumes or ntfs
    - {<<: *sizes, when: {inodesize: .+, $format: block|ntfs}}
    - &inodes
      when: {bytesperinode: .+, $format: block|ntfs|xfs}
      reason: bytesPerInode and numberOfInodes require ext3 or ext4
    - {<<: *inodes, when: {numberofinodes: .+, $format: block|ntfs|xfs}}
    - &ext4
      when: {ext4bigalloc: "true", $format: block|ntfs|xfs|ext3}
      reason: ext4BigAlloc and ext4EncryptionSupport require ext4
    - {<<: *ext4, when: {ext4encryptionsupport: "true", $format: block|ntfs|xfs|ext3}}
  # isValidCapability in pkg/driver/controller.go, and CreateDisk in pkg/cloud/cloud.go.
  rejected_access:
    - when: {$access_mode: '.*_READER_ONLY|MULTI_NODE_SINGLE_WRITER'}
      reason: read-only access modes and MULTI_NODE_SINGLE_WRITER are not supported
    - when: {$access_mode: MULTI_NODE_MULTI_WRITER}
      unless: {$disk_type: io2}
      reason: MULTI_NODE_MULTI_WRITER requires the type io2
  modify_only: [iopspergb, allowautoiopsincreaseonmodify, tagDeletion*]
  mutable:
    type: disk_type
    volumeType: disk_type
    iops: integer
    iopspergb: integer
    throughput: integer
    allowautoiopsincreaseonmodify: string
    tagSpecification*: tag
    tagDeletion*: string
# CreateSnapshot in pkg/driver/controller.go.
snapshot_parameters:
  known: [fastsnapshotrestoreavailabilityzones, lockcooloffperiod, lockduration, lockexpirationdate,
    lockmode, outpostarn]
  exact_keys: [tagSpecification*]
  values:
    lockcooloffperiod: integer
    lockduration: integer
    lockexpirationdate:
      pattern: '\d{4}-\d\d-\d\dT\d\d:\d\d:\d\d([.,]\d+)?(Z|[-+]\d\d:\d\d)'
      expected: a time such as 2030-01-31T12:00:00Z
    outpostarn: {pattern: 'arn:([^:]*:){4}.*', expected: an ARN}
    tagspecification*: *tag
# getVolumesLimit in pkg/driver/node.go.
slot_rules: {network_interfaces_share_slots: true, boot_disk_uses_slot: true}
# The size is the number before "xlarge" or "xl", or 1 without one.
instance_names: '(?P<family>[a-z][a-z0-9-]*)\.(?P<variant>nano|micro|small|medium|large|(metal-)?(?P<size>\d{1,4})?xl(arge)?|metal)'
# pkg/cloud/limits. A shared limit there is one less than the slots here, because it has already
# subtracted the primary network interface. Types that it does not list get a shared 27.
default_slots: 28
instance_rules:
  # Xen instances.
  - {family: 'c[134]|d2|h1|i2|m[1-4]|r[34]|t[12]|x1e?', slots: 39, dedicated: true}
  - {family: i3, variant: '.*large', slots: 39, dedicated: true}
  # Exceptions among the dedicated limits.
  - {family: 'm8azn|x8aedz', variant: 'metal.*', slots: {12: 64, 24: 79}, dedicated: true}
  - {family: 'm8azn|x8aedz', slots: {6: 32, 12: 64, 24: 128}, dedicated: true}
  - {family: 'hpc[78]a', slots: 27, dedicated: true}
  - {family: 'p4de?', slots: 28, dedicated: true}
  - {family: 'p5|p5en?|p6-b[23]00|trn2', slots: {4: 32, 48: 64}, dedicated: true}
  # Bare metal with dedicated limits, in a half and a full size.
  - {family: '[cmr]8id?[bn]', variant: 'metal.*', slots: {48: 64, 96: 78}, dedicated: true}
  - {family: '[cmrx]8id?', variant: 'metal.*', slots: {48: 64, 96: 79}, dedicated: true}
  - {family: '[cmr]8g[bn]', variant: 'metal.*', slots: {24: 39, 48: 78}, dedicated: true}
  - {family: '[cmr]8a', variant: 'metal.*', slots: {24: 64, 48: 79}, dedicated: true}
  - family: &dedicated '[cmr]7(a|iz?|i-flex)|[cmrx][89](a|g[bdn]?|id?[bn]?|ine|i-flex)|i7ie?|i8ge?|f2|gr?6[ef]?|g7e?|u7in?-\d+tb'
    variant: 'metal.*'
    slots: {24: 39, 48: 79}
    dedicated: true
  # Dedicated limits, which most families have since the seventh generation.
  - {family: *dedicated, slots: {12: 32, 18: 48, 24: 64, 32: 88, 48: 128}, dedicated: true}
  # Bare metal with shared limits.
  - {family: mac1, slots: 17}
  - {family: 'mac2(-\w+)?|mac-(m3ultra|m4max)', slots: 11}
  - {family: 'a1|[cmr][56]\w*|[cmr]7g[dn]?|g4dn|g5g|i3en|i4i|x2\w+|z1d|mac-m4(pro)?', variant: metal, slots: 32}
  # Shared limits, where each local disk uses a slot.
  - {family: c5ad, slots: 28, local_disks: {2: 1, 24: 2}}
  - {family: 'c5d|[cmr]6idn?|[cmrx][267]gd', slots: 28, local_disks: {9: 1, 18: 2, 32: 4}}
  - {family: '[mr]5(ad|dn?)', slots: 28, local_disks: {2: 1, 12: 2, 24: 4}}
  - {family: 'x2ie?dn', slots: 28, local_disks: {16: 1, 32: 2}}
  - {family: z1d, slots: 28, local_disks: {6: 1, 12: 2}}
  - {family: hpc6id, slots: 28, local_disks: 4}
  - {family: 'i4[gi]|im4gn', slots: 28, local_disks: {4: 1, 8: 2, 12: 3, 16: 4, 24: 6, 32: 8}}
  - {family: is4gen, slots: 28, local_disks: {2: 1, 4: 2, 8: 4}}
  - {family: i3en, slots: 28, local_disks: {1: 1, 2: 2, 3: 1, 6: 2, 12: 4, 24: 8}}
  - {family: d3, slots: 28, local_disks: {1: 3, 2: 6, 4: 12, 8: 24}}
  - {family: d3en, slots: 28, local_disks: {1: 2, 2: 4, 4: 8, 6: 12, 8: 16, 12: 24}}
  # Shared limits with accelerators. The driver does not itemize devices, so these are net figures.
  - {family: g4ad, slots: {4: 26, 8: 25, 16: 22}}
  - {family: 'g4dn|g5', slots: {8: 26, 12: 23, 16: 26, 24: 23, 48: 10}}
  - {family: g5g, slots: {8: 27, 16: 26}}
  - {family: inf1, slots: {2: 27, 6: 24, 24: 12}}
  - {family: inf2, slots: {8: 27, 48: 29}}
  - {family: 'trn1n?', slots: {2: 26, 32: 29}}
  - {family: vt1, slots: {3: 26, 6: 24, 24: 28}}
  - {family: dl2q, slots: 20}
  - {family: p3dn, slots: 18}
  # Shared limits without local devices.
  - {family: 'a1|t3a?|t4g|[cmr]5(a|b|n|zn)?|[cmr]6(a|gn?|in?)|[cmr]7gn?|x2iezn|hpc6a|hpc7g', slots: 28}
cloud:
  region: us-east-1
  # checkSourceTopology in pkg/driver/controller.go.
  clones_stay_in_zone: true
  # pkg/cloud/cloud.go.
  default_disk_type: gp3
  disk_types: {gp3: {}, gp2: {}, io1: {}, io2: {}, sc1: {}, st1: {}, standard: {}}
  instance_types:
    # Listed from the start, from pkg/cloud/limits. The split into GPUs and disks is from memory.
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
# Reads: "Request throttling for the Amazon EC2 API" in the EC2 Developer Guide.
# The write limits and max_ids are from memory.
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
# pkg/driver/controller.go returns INTERNAL for errors that it does not recognize, and ABORTED in
# CreateVolume.
error_codes:
  Throttled: INTERNAL
  ZoneMismatch: INTERNAL
  AttachedElsewhere: INTERNAL
  TooManyAttachments: INTERNAL
  DiskInUse: INTERNAL
rpc_error_codes:
  CreateVolume: {Throttled: ABORTED, ZoneFull: ABORTED, QuotaExceeded: ABORTED}
  ControllerExpandVolume: {DiskNotFound: INTERNAL, ZoneFull: INTERNAL, QuotaExceeded: INTERNAL}
