apiVersion: v1
kind: ServiceAccount
metadata:
  name: mockdriver-controller
  namespace: mockdriver
---
# This account has no permissions. It only identifies the agents to the controller.
apiVersion: v1
kind: ServiceAccount
metadata:
  name: mockdriver-node
automountServiceAccountToken: false
---
# The driver verifies the agents' tokens. The other rules are for the sidecars and pin-volume.
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: mockdriver-controller
rules:
  - apiGroups: [authentication.k8s.io]
    resources: [tokenreviews]
    verbs: [create]
  - apiGroups: [""]
    resources: [persistentvolumes]
    verbs: [get, list, watch, create, patch, delete]
  - apiGroups: [""]
    resources: [persistentvolumeclaims]
    verbs: [get, list, watch, update]
  - apiGroups: [""]
    resources: [persistentvolumeclaims/status]
    verbs: [patch]
  - apiGroups: [""]
    resources: [nodes, pods]
    verbs: [get, list, watch]
  - apiGroups: [""]
    resources: [events]
    verbs: [create, patch]
  - apiGroups: [storage.k8s.io]
    resources: [csinodes, storageclasses, volumeattributesclasses]
    verbs: [get, list, watch]
  - apiGroups: [storage.k8s.io]
    resources: [volumeattachments]
    verbs: [get, list, watch, patch]
  - apiGroups: [storage.k8s.io]
    resources: [volumeattachments/status]
    verbs: [patch]
  - apiGroups: [snapshot.storage.k8s.io]
    resources: [volumesnapshots]
    verbs: [get, list, watch, update]
  - apiGroups: [snapshot.storage.k8s.io]
    resources: [volumesnapshotcontents]
    verbs: [get, list]
  - apiGroups: [coordination.k8s.io]
    resources: [leases]
    # This must differ from the PersistentVolume's name, or Kustomize renames both together.
    resourceNames: [mockdriver-placement]
    verbs: [list, create, update, patch]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata:
  name: mockdriver-controller
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: ClusterRole, name: mockdriver-controller}
subjects:
  - {kind: ServiceAccount, name: mockdriver-controller, namespace: mockdriver}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  name: mockdriver-capacity
rules:
  - apiGroups: [storage.k8s.io]
    resources: [csistoragecapacities]
    verbs: [get, list, watch, create, update, patch, delete]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  name: mockdriver-capacity
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: Role, name: mockdriver-capacity}
subjects:
  - {kind: ServiceAccount, name: mockdriver-controller, namespace: mockdriver}
---
# pin-volume deletes its own pod if the state is on another node.
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  name: mockdriver-pin-volume
rules:
  - apiGroups: [""]
    resources: [pods]
    verbs: [delete]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  name: mockdriver-pin-volume
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: Role, name: mockdriver-pin-volume}
subjects:
  - {kind: ServiceAccount, name: mockdriver-controller, namespace: mockdriver}
