# The cloud of the workloads. Each uses some of these instances as its nodes.
scenario: explore
cloud:
  zones: [a, b]
  instance_types:
    t: {slots: 64}
    small: {slots: 4, network_interfaces_share_slots: true}
  instances:
    - {id: i-1, type: t, zone: a}
    - {id: i-2, type: t, zone: a}
    - {id: i-3, type: t, zone: b}
    - {id: i-4, type: t, zone: b}
    - {id: i-small, type: small, zone: a}
