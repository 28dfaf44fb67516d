apiVersion: builtin
kind: SuffixTransformer
metadata:
  name: cluster-scoped-names
suffix: "-2"
fieldSpecs:
  - {kind: ClusterRole, path: metadata/name}
  - {kind: ClusterRoleBinding, path: metadata/name}
  - {kind: PersistentVolume, path: metadata/name}
  - {kind: StorageClass, path: metadata/name}
  - {kind: VolumeAttributesClass, path: metadata/name}
  - {kind: VolumeSnapshotClass, path: metadata/name}
