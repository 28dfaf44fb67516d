apiVersion: apps/v1
kind: DaemonSet
metadata:
  name: mockdriver-node
  namespace: mockdriver
spec:
  template:
    spec:
      containers:
        - name: agent
          env:
            - {name: MOCKDRIVER_SHARED_VOLUMES, value: "true"}
      volumes:
        - name: data
          hostPath: {path: /var/lib/mockdriver-shared, type: DirectoryOrCreate}
