# The 90 seconds are from kubernetes-sigs/aws-ebs-csi-driver#2833.
scenario: attach-gets-stuck
about: As on EC2, an attach to a full node stays attaching, and never returns RESOURCE_EXHAUSTED.
cloud:
  stuck_attach_timeout: 90s
  instance_types:
    small: {slots: 2}
  instances:
    - {id: i-1, type: small, boot_disk: vol-boot, attached: [vol-manual]}
  disks: [{id: vol-1}]
story:
  # The cloud accepts the attach, so the node lists more disks than it has slots.
  - publish: {node: i-1, volume: vol-1, wait: false}
  - register: {node: i-1}
    expect: {max_volumes_per_node: 2, published_volumes: 3}
  - advance_clock: {by: 90s}
  - collect:
    expect: {code: INTERNAL}
  # The retry gets stuck too, until an administrator frees a slot.
  - publish: {node: i-1, volume: vol-1, wait: false}
  - detach: {instance: i-1, disk: vol-manual}
  - collect:
    expect: {OK: 1}
