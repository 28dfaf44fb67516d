apiVersion: snapshot.storage.k8s.io/v1
kind: VolumeSnapshotClass
metadata:
  name: mock
driver: mock.csi.example.com
deletionPolicy: Delete
