# A comment gives the source of each figure. Paths are relative to the repository in `source`.
source: kubernetes-sigs/azuredisk-csi-driver at d983d613
date: "2026-12-25"
# NodeGetInfo in pkg/azuredisk/nodeserver.go, and CreateVolume in controllerserver.go.
topology_keys:
  zone: topology.disk.csi.azure.com/zone
  zone_aliases: [topology.kubernetes.io/zone]
  volume_keys: [topology.disk.csi.azure.com/zone]
# The region and its zone names are examples in the provider's format.
zones: ["{region}-1", "{region}-2", "{region}-3"]
zone_suffixes: '-[1-9]'
region_names: '[a-z]*(north|south|east|west|central)[a-z]*\d?'
# ManagedDiskPath in pkg/azureconstants, with a resource group of up to 90 characters and a disk
# name of up to 80 (both from memory), is at most 272 bytes.
max_volume_id_bytes: 512
id_formats:
  instance: "aks-nodepool1-vmss{serial:0>6}"
  boot_disk: "/subscriptions/00000000-0000-0000-0000-000000000000/resourceGroups/mock/providers/Microsoft.Compute/disks/os-{hex:.16}"
  disk: "/subscriptions/00000000-0000-0000-0000-000000000000/resourceGroups/mock/providers/Microsoft.Compute/disks/disk-{serial}"
  snapshot: "/subscriptions/00000000-0000-0000-0000-000000000000/resourceGroups/mock/providers/Microsoft.Compute/snapshots/s-{serial}"
# azuredisk.go and identityserver.go in pkg/azuredisk, with the default flags.
capabilities:
  plugin: [CONTROLLER_SERVICE, VOLUME_ACCESSIBILITY_CONSTRAINTS, ONLINE, OFFLINE]
  controller: [CREATE_DELETE_VOLUME, PUBLISH_UNPUBLISH_VOLUME, CREATE_DELETE_SNAPSHOT, EXPAND_VOLUME,
    MODIFY_VOLUME, CLONE_VOLUME, SINGLE_NODE_MULTI_WRITER]
  node: [STAGE_UNSTAGE_VOLUME, EXPAND_VOLUME, GET_VOLUME_STATS, SINGLE_NODE_MULTI_WRITER]
# ParseDiskParameters in pkg/azureutils/azure_disk_utils.go, which also reads mutable parameters.
parameters:
  known: [attachdiskinitialdelay, cachingmode, device-setting/*, diskaccessid, diskencryptionsetid,
    diskencryptiontype, diskiopsreadwrite, diskmbpsreadwrite, diskname, enableasyncattach,
    enablebursting, enableperformanceplus, fstype, kind, location, logicalsectorsize, maxshares,
    networkaccesspolicy, perfprofile, publicnetworkaccess, resourcegroup, storageaccounttype,
    subscriptionid, tags, tagvaluedelimiter, useragent, writeacceleratorenabled, zoned]
  # Also the Normalize and Validate functions there, which CreateVolume calls.
  values:
    attachdiskinitialdelay: integer
    diskiopsreadwrite: integer
    diskmbpsreadwrite: integer
    logicalsectorsize: integer
    maxshares: {pattern: '\+?0*[1-9][0-9]{0,8}', expected: a positive integer}
    enableperformanceplus: boolean
    perfprofile: {pattern: '(?i)none|basic|advanced', expected: "none, basic or advanced"}
    cachingmode: {pattern: 'None|ReadOnly|ReadWrite|', expected: "None, ReadOnly or ReadWrite"}
    networkaccesspolicy: &network_access
      pattern: 'AllowAll|AllowPrivate|DenyAll|'
      expected: AllowAll, AllowPrivate or DenyAll
    publicnetworkaccess: &public_access {pattern: 'Enabled|Disabled|', expected: Enabled or Disabled}
    diskencryptiontype:
      pattern: 'EncryptionAtRestWith(CustomerKey|PlatformKey|PlatformAndCustomerKeys)|'
      expected: EncryptionAtRestWithCustomerKey, EncryptionAtRestWithPlatformKey or
        EncryptionAtRestWithPlatformAndCustomerKeys
  rejected_combinations:
    - when: {$disk_type: PremiumV2_LRS, cachingmode: ReadOnly|ReadWrite}
      reason: PremiumV2_LRS supports only the cachingMode None
    - &malformed_tags
      when: {tags: .+, tagvaluedelimiter: ",?"}
      unless: {tags: '([^,=<>%&?\\/]+=[^,]*(,(?!$)|$))+'}
      reason: tags must have the form key1=value1,key2=value2
  rejected_access:
    - when: {$access_mode: MULTI_NODE_.*, maxshares: ""}
      reason: a multi-node access mode requires maxShares of at least 2
  type_aliases: [storageaccounttype]
  max_attachments: maxshares
  mutable_ignores_case: true
  mutable:
    skuName: disk_type
    storageAccountType: disk_type
    DiskIOPSReadWrite: integer
    DiskMBpsReadWrite: integer
    # The real driver also accepts the other keys here, but they affect only a new volume.
    attachDiskInitialDelay: integer
    logicalSectorSize: integer
    maxShares: integer
    enablePerformancePlus: boolean
    cachingMode: string
    device-setting/*: string
    diskAccessID: string
    diskEncryptionSetID: string
    diskEncryptionType: string
    diskName: string
    enableAsyncAttach: string
    enableBursting: string
    fsType: string
    kind: string
    location: string
    networkAccessPolicy: string
    perfProfile: string
    publicNetworkAccess: string
    resourceGroup: string
    subscriptionID: string
    tags: string
    tagValueDelimiter: string
    userAgent: string
    writeAcceleratorEnabled: string
    zoned: string
# CreateSnapshot in pkg/azuredisk/controllerserver.go.
snapshot_parameters:
  known: [dataaccessauthmode, incremental, instantaccessdurationminutes, location,
    networkaccesspolicy, publicnetworkaccess, resourcegroup, subscriptionid, tags, tagvaluedelimiter,
    useragent]
  unknown_key_code: INTERNAL
  values:
    dataaccessauthmode: {pattern: 'None|AzureActiveDirectory|', expected: None or AzureActiveDirectory}
    instantaccessdurationminutes:
      pattern: '\+?0*([6-9]\d|[12]\d\d|300)'
      expected: an integer from 60 to 300
    networkaccesspolicy: *network_access
    publicnetworkaccess: *public_access
  rejected_combinations: [*malformed_tags]
# CreateVolume there replaces the requested zone with that of the source disk.
clones_ignore_topology: true
# Azure counts data disks only (NodeGetInfo).
slot_rules: {network_interfaces_share_slots: false, boot_disk_uses_slot: false}
# The size is the number of vCPUs before any constraint: 8 in Standard_E8-4s_v5. The driver also
# lists sizes of other tiers, such as Basic_A1 and SQLG7.
instance_names: '(?i)standard_(?P<family>[a-z]+)(?P<size>\d{1,4})(-\d+)?(?P<variant>[\w-]*)|[a-z][\w-]*_[\w.-]+|(?-i:[A-Z][A-Z0-9]{4,})'
# pkg/azuredisk/azure_dd_max_disk_count.go, and defaultAzureVolumeLimit in nodeserver.go.
default_slots: 16
instance_rules:
  # The first D generations, whose sizes are not vCPU counts.
  - {family: 'DS?', variant: '_v2_internal', slots: {1: 2, 2: 4, 3: 8, 4: 16, 5: 32, 11: 4, 12: 8, 13: 16, 14: 32}}
  - {family: 'DS?', variant: '(i?_v2.*)?', slots: {1: 4, 2: 8, 3: 16, 4: 32, 5: 64, 11: 8, 12: 16, 13: 32, 14: 64}}
  # Exceptions to the generations below.
  - {family: B, variant: 'ms', slots: {1: 2, 2: 4, 4: 8, 12: 16, 16: 32}}
  - {family: DC, variant: 's?(_v2)?', slots: {1: 1, 2: 2, 4: 4, 8: 8}}
  - {family: DC, variant: 'd?m?s_v3', slots: &four_per_cpu {1: 4, 2: 8, 4: 16, 8: 32}}
  - {family: F, variant: 's?', slots: {<<: *four_per_cpu, 16: 64}}
  - {family: FX, variant: 'mds', slots: {4: 8, 12: 24, 24: 32}}
  - {family: FX, variant: '.*_v2', slots: {2: 8, 4: 12, 8: 24, 24: 48, 32: 64}}
  - {family: E, variant: 'i.*_v[45]', slots: {64: 32, 80: 64, 96: 32, 104: 64}}
  - {family: E, variant: 'ia.*_v[67]', slots: 64}
  - {family: E, variant: 'and?s_v7|ns_v6_special', slots: &two_per_cpu {1: 2, 2: 4, 4: 8, 8: 16, 16: 32}}
  - {family: D, variant: 'anl?d?s_v7', slots: *two_per_cpu}
  # Generation 7, then 6. AMD sizes ("a") changed one generation after Intel and Arm ("p") sizes.
  - {family: F, variant: 'a.*_v7', slots: {1: 10, 2: 12, 4: 26, 8: 48, 16: 64}}
  - {family: '[DE]', variant: '(?!p).*_v7', slots: {2: 10, 4: 12, 8: 26, 20: 48, 32: 64}}
  - family: '[DEF]C?'
    variant: '.*_v7|(?!i?a).*_v6.*|darm_v3'
    slots: {1: 4, 2: 8, 4: 12, 8: 24, 20: 48, 32: 64}
  # Earlier generations: two disks per vCPU, up to 32.
  - {family: B, variant: '[a-z]*(_v2)?', slots: *two_per_cpu}
  - {family: '[DEF][CX]?', variant: '[a-z]*(_cc)?_v[2-6](_.*)?', slots: *two_per_cpu}
  # Common sizes of other families.
  - {family: A, variant: 'm?_v2', slots: *two_per_cpu}
  - {family: L, variant: 'a?s_v[23]', slots: *two_per_cpu}
  - {family: M, variant: 'm?s', slots: {8: 8, 16: 16, 32: 32, 64: 64}}
  - {family: NC, variant: 'as_T4_v3', slots: *two_per_cpu}
  - {family: NC, variant: 'r?s_v3', slots: {6: 12, 12: 24, 24: 32}}
  - {family: NC, variant: 'ads_A100_v4', slots: {24: 8, 48: 16, 96: 32}}
# Sizes in that table that differ from their family.
slots_by_name:
  standard_d16nls_v6_manadirect_experimental: 24
  standard_d40_v3: 40
  standard_d64nls_v6_manadirect_experimental: 48
  standard_dc1as_v4: 4
  standard_dc8as_v4: 32
  standard_e8-4ds_v5: 32
  standard_e8-4s_v5: 32
  standard_ec32eds_v7: 48
  standard_ec32es_v7: 48
cloud:
  region: eastus
  # CreateVolume in pkg/azuredisk/controllerserver.go.
  clones_stay_in_zone: true
  # pkg/azureutils/azure_disk_utils.go and docs/driver-parameters.md.
  disk_type_parameter: skuName
  default_disk_type: StandardSSD_LRS
  disk_types:
    Standard_LRS: {}
    StandardSSD_LRS: {}
    Premium_LRS: {}
    PremiumV2_LRS: {}
    UltraSSD_LRS: {}
    # A ZRS disk has three replicas. The real driver reports zones 1 to 4 and the empty zone for it.
    StandardSSD_ZRS: {replicas: 3}
    Premium_ZRS: {replicas: 3}
  # Listed from the start, from azure_dd_max_disk_count.go.
  instance_types:
    Standard_B1s: {slots: 2}
    Standard_D2s_v3: {slots: 4}
    Standard_DS2_v2: {slots: 8}
    Standard_D4s_v6: {slots: 12}
    Standard_L8s_v3: {slots: 16}
    Standard_M128s: {slots: 64}
# "Compute throttling limits" on Microsoft Learn: 12 updates per VM, refilled at 4 per minute.
rate_limits:
  attach: &update {burst: 12, per_second: 0.0666666667, per_instance: true}
  detach: *update
# pkg/azuredisk/controllerserver.go. DeleteVolume returns the cloud's error without a code.
error_codes:
  SlotsExhausted: INTERNAL
  DiskTypeLimitExceeded: INTERNAL
  DiskTypeNotSupported: INTERNAL
  ZoneMismatch: INTERNAL
  ZoneFull: INTERNAL
  QuotaExceeded: INTERNAL
rpc_error_codes:
  CreateVolume: {Throttled: ABORTED}
  DeleteVolume: {Throttled: UNKNOWN, DiskInUse: UNKNOWN}
  ControllerPublishVolume: &internal {Throttled: INTERNAL}
  ControllerUnpublishVolume: *internal
  # The real driver never attaches on the node. These apply to attach_on_stage.
  NodeStageVolume: *internal
  NodeUnstageVolume: *internal
  ControllerModifyVolume: *internal
  ControllerExpandVolume: {Throttled: INTERNAL, DiskNotFound: INTERNAL}
  CreateSnapshot: *internal
