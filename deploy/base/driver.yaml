apiVersion: storage.k8s.io/v1
kind: CSIDriver
metadata:
  name: mock.csi.example.com
spec:
  attachRequired: true
  podInfoOnMount: true
  storageCapacity: true
  volumeLifecycleModes: [Persistent, Ephemeral]
---
apiVersion: storage.k8s.io/v1
kind: StorageClass
metadata:
  name: mock
provisioner: mock.csi.example.com
volumeBindingMode: WaitForFirstConsumer
allowVolumeExpansion: true
