# Attachments to valid instances that the cloud rejects.
scenario: x
cloud:
  instance_types: {small: {slots: 2}}
  instances:
    - {id: i-1, type: small, network_interfaces: [eni-1]}
    - {id: i-2, zone: z, network_interfaces: [eni-1]}
#> 7: cloud.instances[1]: network interface 'eni-1' already exists
  disks: [{id: far, zone: z}]
  attachments:
    - {disk: a, instance: i-3}
#> 17: cloud.attachments[0].instance: unknown instance "i-3", did you mean "i-2"?
    - {disk: a, instance: i-1}
    - {disk: a, instance: i-1}
#> 7: cloud.attachments[2]: disk 'a' is already attached to instance 'i-1'
    - {disk: far, instance: i-1}
#> 7: cloud.attachments[3]: disk 'far' is in zone 'z', but instance 'i-1' is in zone 'region-1a'
    - {disk: b, instance: i-1}
    - {disk: c, instance: i-1}
#> 7: cloud.attachments[5]: instance 'i-1' has no free slot (2 of 2 in use)
