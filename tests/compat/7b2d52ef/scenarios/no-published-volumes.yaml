# KEP-6011 makes published_volumes optional. This is the node of kep-6011-example.
scenario: no-published-volumes
about: The driver omits published_volumes, and subtracts the non-CSI disks from the limit itself.
driver: {report_published_volumes: false}
cloud:
  instance_types:
    shared-25: {slots: 25, network_interfaces_share_slots: true}
  instances:
    - id: i-worker-1
      type: shared-25
      network_interfaces: 2
      boot_disk: vol-boot
      attached: [vol-manual]
      published: 8
story:
  # 25 slots - 2 network interfaces - 2 non-CSI disks. The CO uses this limit unchanged.
  - register: {node: i-worker-1}
    expect: {max_volumes_per_node: 21, published_volumes: 0, effective_limit: 21}
  - publish: {node: i-worker-1, count: 14}
    expect: {OK: 13, RESOURCE_EXHAUSTED: 1}
  # The CO's own volumes do not change the limit, but a non-CSI disk does.
  - detach: {instance: i-worker-1, disk: vol-manual}
  - refresh: {node: i-worker-1}
    expect: {max_volumes_per_node: 22, published_volumes: 0, effective_limit: 22}
