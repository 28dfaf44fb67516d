# Invalid keys and values in the `driver` section and at the top level.
scenario: 1.5
about: true
driver:
  name: -a
#> 3: driver.name: "-a" is not allowed; expected a CSI plugin name: at most 63 letters, digits, "-", "_" or ".", starting and ending with a letter or digit
  node_info_reply: none
#> 3: driver.node_info_reply: unknown value "none"; expected one of: omit, full, misleading
  error_mapping: specs
#> 3: driver.error_mapping: unknown error mapping "specs", did you mean "spec"?
  topology_keys: {zone: a, region: a}
#> 3: driver.topology_keys: zone and region must use different keys
  mutable_parameters: iops, throughput
#> 3: driver.mutable_parameters: "iops, throughput" is not allowed; expected a list
  capabilities:
    controller: {GET_NODE_INF: true}
#> 18: driver.capabilities.controller.GET_NODE_INF: unknown capability "GET_NODE_INF", did you mean "GET_NODE_INFO"?
    node: {NODE_INFO_FROM_CONTROLLER: on}
    plugin: [CONTROLLER_SERVICE]
#> 5: driver.capabilities.plugin: a list is not allowed; expected a mapping
    plugins: {}
#> 5: driver.capabilities.plugins: unknown key, did you mean "plugin"?
    group_controller: {CREATE_DELETE_GET_VOLUME_GROUP_SNAPSHOT: 1}
stories: []
#> 1: stories: unknown key, did you mean "story"?
cloud: 7
#> 1: cloud: 7 is not allowed; expected a mapping
faults: {}
#> 1: faults: a mapping is not allowed; expected a list
story: {a: b}
#> 1: story: a mapping is not allowed; expected a list
