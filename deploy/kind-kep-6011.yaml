# kind.yaml with the KEP-6011 feature gate. It needs a node image of Kubernetes 1.38 or later.
# If Docker Desktop reports "Mounts denied", change each hostPath to one directory that it shares.
apiVersion: kind.x-k8s.io/v1alpha4
kind: Cluster
featureGates:
  CSIControllerGetNodeInfo: true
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
