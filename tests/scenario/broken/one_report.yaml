# An error in one section does not hide the errors in another.
scenaro: x
#> 1: scenaro: unknown key, did you mean "scenario"?
about: y
cloud:
  zones: [zone-a, zone-b]
  instance_types:
    small: {slots: 2, slot: 3}
#> 23: cloud.instance_types.small.slot: unknown key, did you mean "slots"?
    wrong: {slots: x}
#> 13: cloud.instance_types.wrong.slots: "x" is not allowed; expected an integer
  instances:
    - 5
#> 7: cloud.instances[0]: 5 is not allowed; expected a mapping
    - {id: i-1, type: smal, zone: zone-c, network_interface: 2}
#> 43: cloud.instances[1].network_interface: unknown key, did you mean "network_interfaces"?
    - {id: i-1, type: small, published: [d, d]}
#> 45: cloud.instances[2].published[1]: "d" is listed twice
    - {id: i-5, type: wrong, attached: x}
  disks:
    - {id: d, size_gib: 0}
#> 15: cloud.disks[0].size_gib: 0 is not allowed; expected at least 1
    - {id: d}
faults:
  - {rpc: Prob, times: 0, code: ABORTED}
#> 17: faults[0].times: 0 is not allowed; expected at least 1
  - 7
#> 5: faults[1]: 7 is not allowed; expected a mapping
  - {rpc: Probe, cod: ABORTED}
#> 18: faults[2].cod: unknown key, did you mean "code"?
story:
  - register: {node: y}
  - publish: {node: i-1, cont: 3}
#> 26: story[1].publish.cont: unknown key, did you mean "count"?
  - advance: 5
#> 5: story[2].advance.by: 5 is not allowed; expected a duration with a unit, such as 50ms, 2s, 1m30s or 1h, up to 8760h
