# Invalid steps, and steps that refer to unknown resources.
scenario: x
cloud:
  zones: [z]
  instance_types: {small: {slots: 2}}
  instances: [{id: i-a, type: small}]
story:
  - {}
#> 5: story[0]: a step needs exactly one verb; found none
  - expect: {OK: 1}
#> 5: story[1]: a step needs exactly one verb; found none
  - {refresh: {node: a}, release: {}}
#> 5: story[2]: a step needs exactly one verb; found refresh, release
  - refresh
#> 5: story[3]: "refresh" is not allowed; expected a mapping with a verb
  - publsh: {node: a}
#> 5: story[4].publsh: unknown verb "publsh", did you mean "publish"?
  # verbs of the CO
  - register:
#> 5: story[5].register.node: this key is required
  - register: {node: i-b}
#> 16: story[6].register.node: unknown instance "i-b", did you mean "i-a"?
  - publish: {volume: a}
#> 5: story[7].publish.node: this key is required
  - publish: {node: i-a}
#> 5: story[8].publish: exactly one of volume and count is required
  - publish: {node: i-b, count: 0}
#> 26: story[9].publish.count: 0 is not allowed; expected at least 1
  - unpublish: {count: 1}
#> 5: story[10].unpublish: count requires node
  - publish: {node: 5, volume: a, access_mode: MULTI_NODE, readonly: no}
#> 35: story[11].publish.access_mode: unknown access mode "MULTI_NODE", did you mean "MULTI_NODE_READER_ONLY"?
  - create_volume: {size_gib: 1, required_bytes: 5}
#> 5: story[12].create_volume: size_gib and required_bytes are mutually exclusive
  - create_volume: {required_bytes: 1gig}
#> 21: story[13].create_volume.required_bytes: "1gig" is not allowed; expected one of the units k, M, G, T, P, E, Ki, Mi, Gi, Ti, Pi, Ei
  - unpublish: {volume: a, reason: GONE}
#> 28: story[14].unpublish.reason: unknown reason "GONE"; expected one of: UNKNOWN, NODE_CLEANUP_SUCCEEDED, NODE_CLEANUP_TIMEOUT, NODE_OUT_OF_SERVICE
  - refresh: {node: i-a, as: it}
#> 5: story[15].refresh: "as" requires "wait: false"
  - call: {rpc: CreateSnapsht}
#> 12: story[16].call.rpc: unknown RPC "CreateSnapsht", did you mean "CreateSnapshot"?
  - call: {rpc: NodeGetInfo}
#> 5: story[17].call: NodeGetInfo requires node
  - call: {rpc: NodeGetInfo, node: i-b}
#> 30: story[18].call.node: unknown instance "i-b", did you mean "i-a"?
  - call: {rpc: CreateSnapshot, request: {nam: x}}
#> 43: story[19].call.request.nam: unknown field "nam", did you mean "name"?
  - call: {rpc: CreateSnapshot, request: {name: [x]}}
#> 43: story[20].call.request.name: a list is not allowed; expected a string
  # verbs of the control API
  - terminate_instance: {instance: i-b}
#> 26: story[21].terminate_instance.instance: unknown instance "i-b", did you mean "i-a"?
  - terminate_instance: i-a
  - terminate_instance: {instance: i-a, zone: z}
#> 41: story[23].terminate_instance.zone: unknown argument "zone"; expected one of: instance
  - detach: {instance: i-a}
#> 5: story[24].detach: exactly one of disk and count is required
  - attach: {instance: i-a, disk: d, wait: 5, force: 1}
#> 38: story[25].attach.wait: 5 is not allowed; expected true or false
  - advance: 30
#> 5: story[26].advance.by: 30 is not allowed; expected a duration with a unit, such as 50ms, 2s, 1m30s or 1h, up to 8760h
  - restart_driver: {state: forget}
#> 22: story[27].restart_driver.state: unknown value "forget"; expected one of: keep, lose
  - edit_instance_type: {type: smal, slots: 1.5}
#> 26: story[28].edit_instance_type.type: unknown instance type "smal", did you mean "small"?
#> 38: story[28].edit_instance_type.slots: 1.5 is not allowed; expected an integer
  - edit_instance_type: {type: small, instance: i-a, slots: 5}
#> 39: story[29].edit_instance_type.instance: instance cannot be combined with the other arguments
  - set_quota: {attach: {brst: 5, delay: x}, detatch: {}}
#> 26: story[30].set_quota.attach.brst: unknown key, did you mean "burst"?
#> 35: story[30].set_quota.attach.delay: "x" is not allowed; expected a duration with a unit, such as 50ms, 2s, 1m30s or 1h, up to 8760h
#> 46: story[30].set_quota.detatch: unknown cloud API "detatch", did you mean "detach"?
  - add_instance: {id: i-b, type: smal, zone: y, image: debian}
#> 29: story[31].add_instance.type: unknown instance type "smal", did you mean "small"?
#> 41: story[31].add_instance.zone: unknown zone "y"; expected one of: z
#> 50: story[31].add_instance.image: unknown argument "image"; expected one of: id, type, zone, network_interfaces, boot_disk, network_interface_count, attached, published, force, health, state, topology, no_topology, attached_count, published_count, no_health, merge_maps
  - register: {node: i-b}
  - add_disk: {id: d, tags: [a], size_gib: big}
#> 23: story[33].add_disk.tags: a list is not allowed; expected a mapping
#> 34: story[33].add_disk.size_gib: "big" is not allowed; expected an integer
  - add_zone: {name: y}
  - add_disk: {id: d, zone: y}
  # faults and calls
  - add_fault: {rpc: ControllerGetNodeInf, code: NOPE}
#> 44: story[36].add_fault.code: "NOPE" is not a status code; expected one of: OK, CANCELLED, UNKNOWN, INVALID_ARGUMENT, DEADLINE_EXCEEDED, NOT_FOUND, ALREADY_EXISTS, PERMISSION_DENIED, RESOURCE_EXHAUSTED, FAILED_PRECONDITION, ABORTED, OUT_OF_RANGE, UNIMPLEMENTED, INTERNAL, UNAVAILABLE, DATA_LOSS, UNAUTHENTICATED
  - add_fault: {rpc: DeleteVolume, request: {volume: v}, code: ABORTED}
#> 46: story[37].add_fault.request.volume: unknown DeleteVolumeRequest field "volume", did you mean "volume_id"?
  - hold: {barrier: a}
#> 5: story[38].hold: exactly one of rpc and cloud_api is required
  - release: {barrier: a, disk: b}
#> 15: story[39].release.barrier: barrier cannot be combined with the other arguments
  - wait_for_calls: {barrier: a, rpc: Probe}
#> 22: story[40].wait_for_calls.barrier: barrier cannot be combined with the other arguments
  - wait_for_calls: {count: many, timeout: 5}
#> 22: story[41].wait_for_calls.count: "many" is not allowed; expected an integer
#> 35: story[41].wait_for_calls.timeout: 5 is not allowed; expected a duration with a unit, such as 50ms, 2s, 1m30s or 1h, up to 8760h
  - calls: {service: Nod, code: "!NOT_FUOND"}
#> 13: story[42].calls.service: unknown service "Nod", did you mean "Node"?
#> 27: story[42].calls.code: "NOT_FUOND" is not a status code, did you mean "NOT_FOUND"?
  - calls: {in_this_order: [{rpc: DeleteVolume, response: {volume_id: a}}, 5]}
#> 76: story[43].calls.in_this_order[1]: 5 is not allowed; expected a mapping
  # expectations
  - refresh: {node: a}
    expect:
      OK: -1
#> 7: story[44].expect.OK: -1 is not allowed; expected at least 0
      resource_exhaust: 1
#> 7: story[44].expect.resource_exhaust: unknown key, did you mean "RESOURCE_EXHAUSTED"?
      code: NOT_FUOND
#> 7: story[44].expect.code: "NOT_FUOND" is not a status code, did you mean "NOT_FOUND"?
      max_volumes_per_node: lots
#> 7: story[44].expect.max_volumes_per_node: "lots" is not allowed; expected an integer
      published_volumes: [a, a]
#> 30: story[44].expect.published_volumes[1]: "a" is listed twice
      effective_limit: 1.5
#> 7: story[44].expect.effective_limit: 1.5 is not allowed; expected an integer
      accessible_topology: {zone: 5}
      cloud_calls: {describe_instances: '=> 5', attach: -1, detatch: 1}
#> 21: story[44].expect.cloud_calls.describe_instances: "=> 5" is not allowed; expected a count, or a comparison such as "<= 5" using ==, <, <=, > or >=
#> 49: story[44].expect.cloud_calls.attach: -1 is not allowed; expected a count, or a comparison such as "<= 5" using ==, <, <=, > or >=
#> 61: story[44].expect.cloud_calls.detatch: unknown cloud API "detatch", did you mean "detach"?
  - refresh: {node: a}
    expect: 5
#> 5: story[45].expect: 5 is not allowed; expected a mapping
  - refresh: {node: a}
    expect: {code: OK, OK: 1, ABORTED: 0}
#> 5: story[46].expect: code cannot be combined with counts (OK, ABORTED)
  - refresh: {node: a}
    expect: {NOT_FOUND: 1, 5: 2}
#> 28: story[47].expect.5: "NOT_FOUND" is already set under another spelling
  - refresh: {node: a}
    expect: {capacity_bytes: 5, error: DiskInUse}
#> 14: story[48].expect.capacity_bytes: refresh has no such result; expected one of: cloud_calls, code, max_volumes_per_node, accessible_topology, effective_limit, node_id, published_volumes
#> 33: story[48].expect.error: refresh has no such result; expected one of: cloud_calls, code, max_volumes_per_node, accessible_topology, effective_limit, node_id, published_volumes
  - unpublish: {volume: b}
    expect: {publish_context: {a: b}}
#> 14: story[49].expect.publish_context: unpublish has no such result; expected one of: cloud_calls, code
  - advance: 1s
    expect: {effective_limit: 5}
#> 14: story[50].expect.effective_limit: advance has no such result; expected one of: cloud_calls, code, error
  - calls: {rpc: Probe}
    expect: {OK: 1}
#> 14: story[51].expect.OK: calls has no such result; expected one of: count
  # background steps
  - collect:
#> 5: story[52].collect: there is no background step to collect; start one with "wait: false"
  - refresh: {node: i-a, wait: false, as: lookup}
    expect: {code: OK}
#> 5: story[53].expect: a background step has no result yet; move this to collect
  - refresh: {node: i-a, wait: false, as: lookup}
#> 39: story[54].refresh.as: a step named "lookup" is still running
  - collect: {step: lokup}
#> 15: story[55].collect.step: unknown step "lokup", did you mean "lookup"?
  - unpublish: {volume: v, wait: false}
  - collect:
    expect: {max_volumes_per_node: 3}
#> 14: story[57].expect.max_volumes_per_node: unpublish has no such result; expected one of: cloud_calls, code
  - refresh: {node: i-a, wait: false}
#> 26: story[58].refresh.wait: no later step collects this background step
