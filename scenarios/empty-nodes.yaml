# `serve --attach-limit N` starts from this scenario, and gives each node room for N volumes.
scenario: empty-nodes
about: Two nodes in one zone, with no disks and no volume limit.
cloud:
  instances: {id: "i-worker-{n}", count: 2}
  instance_template: {}
story:
  - register: {node: i-worker-1}
    expect: {max_volumes_per_node: 0, published_volumes: 0}
  - publish: {node: i-worker-2, count: 3}
    expect: {OK: 3}
