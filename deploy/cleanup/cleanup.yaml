apiVersion: v1
kind: Namespace
metadata:
  name: mockdriver-cleanup
  labels:
    pod-security.kubernetes.io/enforce: privileged
---
apiVersion: apps/v1
kind: DaemonSet
metadata:
  name: mockdriver-cleanup
spec:
  selector:
    matchLabels:
      app.kubernetes.io/name: mockdriver-cleanup
  template:
    metadata:
      labels:
        app.kubernetes.io/name: mockdriver-cleanup
    spec:
      automountServiceAccountToken: false
      hostPID: true  # to see the mounts of the kubelet and of other pods
      terminationGracePeriodSeconds: 1
      nodeSelector:
        kubernetes.io/os: linux
      tolerations:
        - operator: Exists
      initContainers:
        - name: delete-data
          image: mockdriver:dev
          command: [python, -m, mockdriver.agent.cleanup, /local, /shared]
          resources:
            requests: {cpu: 10m, memory: 48Mi}
          securityContext:
            privileged: true  # to ask the loop devices which images they use
            readOnlyRootFilesystem: true
            runAsUser: 0
          terminationMessagePolicy: FallbackToLogsOnError
          volumeMounts:
            - {name: local, mountPath: /local}
            - {name: shared, mountPath: /shared}
      containers:
        - name: done
          image: mockdriver:dev
          command: [sleep, infinity]
          resources:
            requests: {cpu: 1m, memory: 8Mi}
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities: {drop: [ALL]}
      volumes:
        - name: local
          hostPath: {path: /var/lib/mockdriver, type: DirectoryOrCreate}
        - name: shared
          hostPath: {path: /var/lib/mockdriver-shared, type: DirectoryOrCreate}
---
# pin-volume records the nodes that have state here. Deleting this kustomization deletes the record.
apiVersion: coordination.k8s.io/v1
kind: Lease
metadata:
  name: mockdriver-placement
