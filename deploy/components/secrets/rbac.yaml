apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: mockdriver-secrets
rules:
  - apiGroups: [""]
    resources: [secrets]
    verbs: [get]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata:
  name: mockdriver-secrets
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: ClusterRole, name: mockdriver-secrets}
subjects:
  - {kind: ServiceAccount, name: mockdriver-controller, namespace: mockdriver}
