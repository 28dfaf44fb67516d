apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: mockdriver-node-info-sidecar
rules:
  - apiGroups: [storage.k8s.io]
    resources: [csinodes]
    verbs: [get, list, watch, patch]
  - apiGroups: [""]
    resources: [nodes]
    verbs: [get, patch]
  - apiGroups: [storage.k8s.io]
    resources: [volumeattachments, csidrivers]
    verbs: [list, watch]
  - apiGroups: [""]
    resources: [persistentvolumes]
    verbs: [get, list]
  - apiGroups: [""]
    resources: [events]
    verbs: [create]
