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
      terminationGracePeriodSeconds: 1
      nodeSelector:
        kubernetes.io/os: linux
      tolerations:
        - operator: Exists
      initContainers:
        - name: delete-data
          image: mockdriver:dev
          # Each mount has a record next to its data, with the ID of the current boot.
          command:
            - sh
            - -c
            - |
              boot=$(cat /proc/sys/kernel/random/boot_id)
              if grep -sH "$boot" /local/*/volumes/*/mounts/* /shared/*/volumes/*/mounts/* | grep .; then
                echo "Keeping all data, because these volumes may be mounted. Install the driver and"
                echo "delete their pods. If they are not mounted, remove these records or reboot."
                exit 1
              fi
              rm -rf /local/* /shared/*
          resources:
            requests: {cpu: 10m, memory: 8Mi}
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities: {drop: [ALL], add: [DAC_OVERRIDE, FOWNER]}
            runAsUser: 0
            seLinuxOptions: {type: spc_t}  # the kubelet does not relabel hostPath volumes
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
