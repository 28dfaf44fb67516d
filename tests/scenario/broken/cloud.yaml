# Invalid keys and values in the `cloud` section.
scenario: x
cloud:
  provider: azur
#> 3: cloud.provider: unknown provider "azur", did you mean "azure"?
  zones: [a, 5, a, {}]
#> 20: cloud.zones[3]: a mapping is not allowed; expected a string
  instance_types:
    a: {slots: -1, network_interfaces_share_slots: 1}
#> 9: cloud.instance_types.a.slots: -1 is not allowed; expected at least 0
    b: {slots: 1000001, boot_disk_use_slot: true}
#> 9: cloud.instance_types.b.slots: 1000001 is not allowed; expected at most 1000000
#> 25: cloud.instance_types.b.boot_disk_use_slot: unknown key, did you mean "boot_disk_uses_slot"?
    c: {slots: 2.0}
    d: many
#> 5: cloud.instance_types.d: "many" is not allowed; expected a mapping
  instances:
    - {id: 5, attached: -1}
#> 15: cloud.instances[0].attached: -1 is not allowed; expected at least 0
    - {id: "", attached: [a, a, 3, "b\n"]}
#> 8: cloud.instances[1].id: "" is not allowed; expected a non-empty string without control characters
#> 36: cloud.instances[1].attached[3]: "b\n" is not allowed; expected a non-empty string without control characters
    - {ip: a, published: x y, network_interfaces: 1.5}
#> 8: cloud.instances[2].ip: unknown key; expected one of: id, type, zone, network_interfaces, boot_disk, attached, published, health, state, topology, count, count_from, zones
#> 15: cloud.instances[2].published: "x y" is not allowed; expected a count or a list of IDs
#> 31: cloud.instances[2].network_interfaces: 1.5 is not allowed; expected an integer
    - {count: 0, count_from: 3}
#> 8: cloud.instances[3].count: 0 is not allowed; expected at least 1
    - {count: 3, id: i}
    - a
#> 7: cloud.instances[5]: "a" is not allowed; expected a mapping
    -
#> 6: cloud.instances[6]: null is not allowed; expected a mapping
  disks:
    - {size_gib: 0, max_attachments: 0, health: {Slow: SLOW, Fine: DEGRADED}}
#> 7: cloud.disks[0].id: this key is required
#> 8: cloud.disks[0].size_gib: 0 is not allowed; expected at least 1
#> 21: cloud.disks[0].max_attachments: 0 is not allowed; expected at least 1
#> 50: cloud.disks[0].health.Slow: "SLOW" is not allowed; expected OK, or one of DEGRADED, INACCESSIBLE, DATA_LOSS with an optional ": message"
    - {id: a, size_gib: 65537, zone: 5, tags: {"": a, b: 5}}
#> 15: cloud.disks[1].size_gib: 65537 is not allowed; expected at most 65536
#> 48: cloud.disks[1].tags[""]: "" is not allowed; expected a non-empty string without control characters
  transitions: {attach: after 1.5 reads, detach: 2s}
#> 17: cloud.transitions.attach: "after 1.5 reads" is not allowed; expected "immediately", "held", or a wait such as "after 2s" or "after 3 reads"
  api:
    describe_instance: {burst: 1}
#> 5: cloud.api.describe_instance: unknown cloud API "describe_instance", did you mean "describe_instances"?
#> 5: cloud.api.describe_instance: burst and per_second must be set together
    attach: {burst: 50}
#> 5: cloud.api.attach: burst and per_second must be set together
    detach: {per_second: 1}
#> 5: cloud.api.detach: burst and per_second must be set together
    create_disk: {burst: 1.5, per_second: -0.5}
#> 19: cloud.api.create_disk.burst: 1.5 is not allowed; expected an integer
#> 31: cloud.api.create_disk.per_second: -0.5 is not allowed; expected at least 0.0
    delete_disk: {delay: 5, max_ids: 0}
#> 19: cloud.api.delete_disk.delay: 5 is not allowed; expected a duration with a unit, such as 50ms, 2s, 1m30s or 1h, up to 8760h
#> 29: cloud.api.delete_disk.max_ids: 0 is not allowed; expected at least 1
    describe_disks: {delay: 5 s}
#> 22: cloud.api.describe_disks.delay: "5 s" is not allowed; expected a duration with a unit, such as 50ms, 2s, 1m30s or 1h, up to 8760h
  attachments:
    - {disk: a, instance: i-1, state: gone}
#> 32: cloud.attachments[0].state: unknown value "gone"; expected one of: attaching, attached, detaching, busy
    - {disk: a, instance: i-1, waits_for: held}
#> 7: cloud.attachments[1]: waits_for requires a state other than "attached"
    - {disk: a, instance: i-1, state: busy, waits_for: 0s}
#> 7: cloud.attachments[2]: waits_for must be "held" or greater than zero
  snapshots:
    - {id: snap-1, disk: vol-1, created: 2026-13-01T00:00:00Z, zones: z}
#> 33: cloud.snapshots[0].created: "2026-13-01T00:00:00Z" is not allowed; expected a time such as 2026-01-31T12:00:00Z
    - {id: snap-2}
#> 7: cloud.snapshots[1]: a snapshot requires disk, size_gib or size_bytes
