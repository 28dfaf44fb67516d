source: kubernetes-sigs/azuredisk-csi-driver at d983d613
date: "2026-11-29"
topology_keys: {zone: topology.disk.csi.azure.com/zone}
zones: ["{region}-1", "{region}-2", "{region}-3"]
id_formats:
  instance: "aks-nodepool1-vmss{serial:0>6}"
  boot_disk: "/subscriptions/00000000-0000-0000-0000-000000000000/resourceGroups/mock/providers/Microsoft.Compute/disks/os-{hex:.16}"
  disk: "/subscriptions/00000000-0000-0000-0000-000000000000/resourceGroups/mock/providers/Microsoft.Compute/disks/disk-{serial}"
  snapshot: "/subscriptions/00000000-0000-0000-0000-000000000000/resourceGroups/mock/providers/Microsoft.Compute/snapshots/s-{serial}"
# Azure counts data disks only.
slot_rules: {network_interfaces_share_slots: false, boot_disk_uses_slot: false}
cloud:
  region: eastus
  disk_type_parameter: skuName
  default_disk_type: StandardSSD_LRS
  disk_types:
    Standard_LRS: {}
    StandardSSD_LRS: {}
    Premium_LRS: {}
    PremiumV2_LRS: {}
    UltraSSD_LRS: {}
    StandardSSD_ZRS: {replicas: 3}
    Premium_ZRS: {replicas: 3}
  instance_types:
    Standard_B1s: {slots: 2}
    Standard_D2s_v3: {slots: 4}
    Standard_DS2_v2: {slots: 8}
    Standard_D4s_v6: {slots: 12}
    Standard_L8s_v3: {slots: 16}
    Standard_M128s: {slots: 64}
rate_limits:
  attach: &update {burst: 12, per_second: 0.2, per_instance: true}
  detach: *update
error_codes: {SlotsExhausted: INTERNAL, DiskTypeLimitExceeded: INTERNAL}
