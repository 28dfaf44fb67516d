source: kubernetes-sigs/alibaba-cloud-csi-driver at 8aacf900
date: "2026-11-29"
topology_keys:
  zone: topology.diskplugin.csi.alibabacloud.com/zone
  zone_aliases: [topology.kubernetes.io/zone]
  region: topology.kubernetes.io/region
zones: ["{region}-h", "{region}-i", "{region}-j"]
id_formats:
  instance: "i-{serial:0>20}"
  boot_disk: "d-{hex:.20}"
  disk: "d-{hex:.20}"
  snapshot: "s-{hex:.20}"
slot_rules: {network_interfaces_share_slots: false, boot_disk_uses_slot: true}
# The driver has neither a table nor a default: it asks the ECS API for each type's limit.
instance_names: 'ecs\.[a-z0-9-]+\.[a-z0-9]+'
cloud:
  region: cn-hangzhou
  default_disk_type: cloud_essd
  disk_types:
    cloud_essd: {}
    cloud_essd_entry: {}
    cloud_auto: {}
    cloud_ssd: {}
    cloud_efficiency: {}
    cloud_regional_disk_auto: {replicas: 3}
  instance_types:
    # DiskQuantity of DescribeInstanceTypes, which includes the system disk.
    ecs.g7.xlarge: {slots: 17}
    ecs.u1-c1m4.xlarge: {slots: 9}
# ECS shows its request rates only in each account's console, so only the batch size is set.
rate_limits:
  describe_instances: {max_ids: 100}
  describe_disks: {max_ids: 100}
error_codes: {SlotsExhausted: INTERNAL, DiskTypeLimitExceeded: INTERNAL}
