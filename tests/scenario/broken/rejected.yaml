# Resources that pass schema validation but that the cloud rejects.
scenario: x
cloud:
  zones: [zone-1, zone-2]
  default_zone: zone-3
#> 3: cloud.default_zone: unknown zone "zone-3", did you mean "zone-2"?
  instance_types: {small: {slots: 2}, large: {}}
  instances:
    - {id: i-1, zone: zone-1, type: smal}
#> 31: cloud.instances[0].type: unknown instance type "smal", did you mean "small"?
    - {id: i-2, zone: zone-9}
#> 17: cloud.instances[1].zone: unknown zone "zone-9", did you mean "zone-2"?
    - {id: i-3, zone: zone-1, type: small, boot_disk: b, attached: 1, published: 1}
#> 7: cloud.instances[2]: instance 'i-3' has no free slot (2 of 2 in use)
    - {id: i-4, zone: zone-1, attached: [a], published: [a]}
#> 7: cloud.instances[3]: disk 'a' is already attached to instance 'i-4'
    - {id: i-5, zone: zone-1, attached: [d]}
    - {id: i-6, zone: zone-1, published: [d]}
#> 7: cloud.instances[5]: disk 'd' has reached max_attachments (1); it is attached to 'i-5'
    - {id: i-7, zone: zone-2, attached: [e]}
#> 7: cloud.instances[6]: disk 'e' is in zone 'zone-1', but instance 'i-7' is in zone 'zone-2'
    - {id: i-5, zone: zone-1}
#> 7: cloud.instances[7]: instance 'i-5' already exists
    - {id: same, zone: zone-1, count: 3}
#> 7: cloud.instances[8]: instance 'same' already exists; with count, IDs must contain {n}
    - {id: "j-{n}", zone: zone-1, count: 500, attached: [f]}
#> 7: cloud.instances[9]: disk 'f' has reached max_attachments (1); it is attached to 'j-1'
    - {id: "k-{n}", zone: zone-1, count: 3}
    - {id: "k-{n}", zone: zone-1, count: 3}
#> 7: cloud.instances[11]: instance 'k-1' already exists; set count_from to use other numbers
    - {id: "l-{n}", zone: zone-1, count: 2, boot_disk: root}
#> 7: cloud.instances[12]: disk 'root' has reached max_attachments (1); it is attached to 'l-1'
  disks:
    - {id: e, zone: zone-1}
    - {id: e}
#> 7: cloud.disks[1]: disk 'e' already exists
    - {id: g, zone: zone-8}
#> 15: cloud.disks[2].zone: unknown zone "zone-8", did you mean "zone-2"?
  attachments:
    - {disk: h, instance: i-99}
