apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata:
  name: mockdriver-node-info-sidecar
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: ClusterRole, name: mockdriver-node-info-sidecar}
subjects:
  - {kind: ServiceAccount, name: mockdriver-controller, namespace: mockdriver}
