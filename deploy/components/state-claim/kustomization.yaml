# Keeps the state on a volume of the cluster's default StorageClass, so that the controller can
# change nodes. Uninstalling deletes the claim, and usually the state with it.
apiVersion: kustomize.config.k8s.io/v1alpha1
kind: Component
patches:
  - patch: |
      {apiVersion: v1, kind: PersistentVolume, metadata: {name: mockdriver-state}, $patch: delete}
  - target: {kind: PersistentVolumeClaim, name: mockdriver-state}
    patch: |
      - {op: remove, path: /spec/volumeName}
      - {op: remove, path: /spec/storageClassName}
