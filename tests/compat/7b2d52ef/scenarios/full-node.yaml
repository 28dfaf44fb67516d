scenario: full-node
about: The node starts full, so publishing the spare volume vol-1 returns RESOURCE_EXHAUSTED.
cloud:
  instance_types:
    small: {slots: 4, network_interfaces_share_slots: true}
  instances:
    - {id: i-1, type: small, network_interfaces: 2, boot_disk: vol-boot, attached: [vol-manual]}
  disks: [{id: vol-1}]
story:
  - publish: {node: i-1, volume: vol-1}
    expect: {code: RESOURCE_EXHAUSTED}
  # 4 slots - 2 network interfaces - 2 non-CSI disks
  - register: {node: i-1}
    expect: {max_volumes_per_node: 2, published_volumes: 2, effective_limit: 0}
  - detach: {instance: i-1, disk: vol-manual}
  - refresh: {node: i-1}
    expect: {effective_limit: 1}
  - publish: {node: i-1, volume: vol-1}
