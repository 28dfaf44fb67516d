scenario: cluster
about: Every node has 25 slots, of which its boot disk and its network interface use two.
cloud:
  instance_types:
    shared-25: {slots: 25, network_interfaces_share_slots: true}
  instance_template:
    type: shared-25
    boot_disk: "{node}-boot"
