apiVersion: v1
kind: Pod
metadata:
  name: demo
spec:
  terminationGracePeriodSeconds: 1
  containers:
    - name: demo
      image: mockdriver:dev
      command: [sleep, infinity]
      volumeMounts:
        - {name: data, mountPath: /data}
  securityContext: {fsGroup: 65532}
  volumes:
    - name: data
      persistentVolumeClaim: {claimName: demo}
---
apiVersion: v1
kind: PersistentVolumeClaim
metadata:
  name: demo
spec:
  storageClassName: mock
  accessModes: [ReadWriteOnce]
  resources:
    requests: {storage: 1Gi}
