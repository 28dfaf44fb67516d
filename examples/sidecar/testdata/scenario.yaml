scenario: one-slot
about: A node with one attachment slot, and a disk that is not attached.
driver: {name: mock.csi.example.com}
cloud:
  instance_types:
    tiny: {slots: 1}
  instances:
    - {id: i-1, type: tiny, zone: zone-a}
  disks:
    - {id: vol-1, zone: zone-a}
