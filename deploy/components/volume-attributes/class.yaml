apiVersion: storage.k8s.io/v1
kind: VolumeAttributesClass
metadata:
  name: mock
driverName: mock.csi.example.com
parameters:
  iops: "3000"
