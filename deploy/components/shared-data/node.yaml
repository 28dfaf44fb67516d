apiVersion: apps/v1
kind: DaemonSet
metadata:
  name: mockdriver-node
  namespace: mockdriver
spec:
  template:
    spec:
      volumes:
        - name: data
          hostPath: {path: /var/lib/mockdriver-shared, type: DirectoryOrCreate}
