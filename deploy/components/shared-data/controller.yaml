apiVersion: apps/v1
kind: Deployment
metadata:
  name: mockdriver-controller
  namespace: mockdriver
spec:
  template:
    spec:
      # The driver freezes and copies volumes as root. The sidecars need its user for the socket.
      securityContext:
        runAsUser: 0
        runAsGroup: 0
      containers:
        - name: mockdriver
          env:
            - {name: MOCKDRIVER_NODE_MOUNTS, value: bind}
            - {name: MOCKDRIVER_VOLUMES_DIR, value: /data/$(MOCKDRIVER_DRIVER_NAME)/volumes}
          securityContext:
            privileged: true
            allowPrivilegeEscalation: true
            capabilities: null
          volumeMounts:
            - {name: dev, mountPath: /dev}
            - {name: data, mountPath: /data}
      volumes:
        - name: dev
          hostPath: {path: /dev, type: Directory}
        - name: data
          hostPath: {path: /var/lib/mockdriver-shared, type: DirectoryOrCreate}
