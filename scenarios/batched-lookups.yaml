scenario: batched-lookups
about: Behind a rate limit, six simultaneous lookups all succeed with batching, and two without it.
cloud:
  instances: [{count: 6, id: "i-{n}"}]
  api:
    describe_instances: {burst: 2, per_second: 0.03, max_ids: 1000, delay: 200ms}
story:
  # The first lookup is sent at once. The other five arrive during that call and share the next.
  - refresh: {node: i-1, wait: false}
  - refresh: {node: i-2, wait: false}
  - refresh: {node: i-3, wait: false}
  - refresh: {node: i-4, wait: false}
  - refresh: {node: i-5, wait: false}
  - refresh: {node: i-6, wait: false}
  - collect:
  - collect:
  - collect:
  - collect:
  - collect:
  - collect:
  - calls: {rpc: ControllerGetNodeInfo, code: OK}
    expect: {count: 6}

  # Without batching, each lookup needs its own call, and the driver gives up after 20 seconds.
  - load_scenario:
      yaml: |
        scenario: unbatched-lookups
        driver: {batch_lookups: false}
        cloud:
          instances: [{count: 6, id: "i-{n}"}]
          api:
            describe_instances: {burst: 2, per_second: 0.03, max_ids: 1000, delay: 200ms}
  - refresh: {node: i-1, wait: false}
  - refresh: {node: i-2, wait: false}
  - refresh: {node: i-3, wait: false}
  - refresh: {node: i-4, wait: false}
  - refresh: {node: i-5, wait: false}
  - refresh: {node: i-6, wait: false}
  - collect:
  - collect:
  - collect:
    expect: {code: UNAVAILABLE}
  - collect:
    expect: {code: UNAVAILABLE}
  - collect:
    expect: {code: UNAVAILABLE}
  - collect:
    expect: {code: UNAVAILABLE}
