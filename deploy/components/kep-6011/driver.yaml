apiVersion: storage.k8s.io/v1
kind: CSIDriver
metadata:
  name: mock.csi.example.com
spec:
  nodeAllocatableUpdatePeriodSeconds: 10
