# A kind cluster whose nodes share the directory that components/shared-data requires.
# If Docker Desktop reports "Mounts denied", change each hostPath to one directory that it shares.
apiVersion: kind.x-k8s.io/v1alpha4
kind: Cluster
nodes:
  - role: control-plane
    extraMounts:
      - {hostPath: /var/tmp/mockdriver-shared, containerPath: /var/lib/mockdriver-shared}
  - role: worker
    extraMounts:
      - {hostPath: /var/tmp/mockdriver-shared, containerPath: /var/lib/mockdriver-shared}
  - role: worker
    extraMounts:
      - {hostPath: /var/tmp/mockdriver-shared, containerPath: /var/lib/mockdriver-shared}
