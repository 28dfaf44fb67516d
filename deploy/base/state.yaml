# The controller's state is a directory on one node, so no other StorageClass is needed. The init
# container pin-volume sets this volume's nodeAffinity to the node that first runs the controller.
# It also records that node on the Lease kube-system/mockdriver-placement, which an uninstall keeps.
apiVersion: v1
kind: PersistentVolume
metadata:
  name: mockdriver-state
spec:
  storageClassName: ""
  capacity: {storage: 1Gi}
  accessModes: [ReadWriteOnce]
  claimRef: {namespace: mockdriver, name: mockdriver-state}
  hostPath:
    path: /var/lib/mockdriver/mock.csi.example.com/state
    type: DirectoryOrCreate
---
apiVersion: v1
kind: PersistentVolumeClaim
metadata:
  name: mockdriver-state
spec:
  storageClassName: ""
  volumeName: mockdriver-state
  accessModes: [ReadWriteOnce]
  resources:
    requests: {storage: 1Gi}
