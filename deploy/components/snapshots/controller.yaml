apiVersion: apps/v1
kind: Deployment
metadata:
  name: mockdriver-controller
  namespace: mockdriver
spec:
  template:
    spec:
      containers:
        - name: mockdriver  # listed so that it remains the first container
        - name: csi-snapshotter
          image: registry.k8s.io/sig-storage/csi-snapshotter:v8.7.1
          args:
            - --csi-address=$(CSI_ADDRESS)
            - --kube-api-qps=100
            - --kube-api-burst=200
          env:
            - {name: CSI_ADDRESS, value: /csi/csi.sock}
          resources:
            requests: {cpu: 10m, memory: 32Mi}
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities: {drop: [ALL]}
          volumeMounts:
            - {name: sockets, mountPath: /csi}
