apiVersion: apps/v1
kind: Deployment
metadata:
  name: mockdriver-controller
  namespace: mockdriver
spec:
  template:
    spec:
      containers:
        - {name: node-info-sidecar, $patch: delete}
        - name: csi-attacher
          args:
            - --csi-address=$(CSI_ADDRESS)
            - --kube-api-qps=100
            - --kube-api-burst=200
            - --feature-gates=CSIControllerGetNodeInfo=true
          env:
            - {name: CSI_ADDRESS, value: /csi/csi.sock}
