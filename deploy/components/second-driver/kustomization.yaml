# Renames an installation so that it can run beside the default one. List this component last.
apiVersion: kustomize.config.k8s.io/v1alpha1
kind: Component
namespace: mockdriver-2
configMapGenerator:
  - name: mockdriver-settings
    namespace: mockdriver
    behavior: merge
    literals: [MOCKDRIVER_DRIVER_NAME=mock-2.csi.example.com]
transformers:
  - suffix.yaml
patches:
  - target: {kind: CSIDriver}
    patch: |
      - {op: replace, path: /metadata/name, value: mock-2.csi.example.com}
  - target: {kind: StorageClass}
    patch: |
      - {op: replace, path: /provisioner, value: mock-2.csi.example.com}
  - target: {kind: VolumeSnapshotClass}
    patch: |
      - {op: replace, path: /driver, value: mock-2.csi.example.com}
  - target: {kind: VolumeAttributesClass}
    patch: |
      - {op: replace, path: /driverName, value: mock-2.csi.example.com}
  - target: {kind: PersistentVolume}
    patch: |
      - {op: replace, path: /spec/claimRef/namespace, value: mockdriver-2}
      - op: replace
        path: /spec/hostPath/path
        value: /var/lib/mockdriver/mock-2.csi.example.com/state
