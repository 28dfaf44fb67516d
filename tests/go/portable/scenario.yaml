scenario: two-nodes
cloud:
  instance_types:
    small: {slots: 8, network_interfaces_share_slots: true}
  instances:
    - {id: node-a, type: small}
    - {id: node-b, type: small}
