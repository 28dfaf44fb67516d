apiVersion: v1
kind: Service
metadata:
  name: mockdriver-controller
spec:
  selector:
    app.kubernetes.io/name: mockdriver-controller
  # A restarting sidecar makes the pod unready, which must not disconnect the agents.
  publishNotReadyAddresses: true
  ports:
    - {name: agents, port: 9809}
    - {name: metrics, port: 9808}
---
apiVersion: apps/v1
kind: Deployment
metadata:
  name: mockdriver-controller
spec:
  # One process holds the whole cloud.
  replicas: 1
  strategy: {type: Recreate}
  selector:
    matchLabels:
      app.kubernetes.io/name: mockdriver-controller
  template:
    metadata:
      labels:
        app.kubernetes.io/name: mockdriver-controller
      annotations:
        kubectl.kubernetes.io/default-container: mockdriver
    spec:
      serviceAccountName: mockdriver-controller
      enableServiceLinks: false
      nodeSelector:
        kubernetes.io/os: linux
      tolerations:
        # The pod cannot move away from its state, so it must be able to return to a drained node.
        - {key: node.kubernetes.io/unschedulable, operator: Exists}
      securityContext:
        runAsUser: 65532
        runAsGroup: 65532
        seccompProfile: {type: RuntimeDefault}
      initContainers:
        - name: pin-volume
          image: mockdriver:dev
          args: [pin-volume, --claim=mockdriver-state]
          envFrom:
            - configMapRef: {name: mockdriver-settings}
          env:
            - name: MOCKDRIVER_NODE
              valueFrom: {fieldRef: {fieldPath: spec.nodeName}}
            - {name: MOCKDRIVER_STATE_FILE, value: /state/state.db}
            - name: MOCKDRIVER_POD
              valueFrom: {fieldRef: {fieldPath: metadata.name}}
          resources:
            requests: {cpu: 10m, memory: 32Mi}
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities: {drop: [ALL]}
          terminationMessagePolicy: FallbackToLogsOnError
          volumeMounts:
            - {name: state, mountPath: /state, readOnly: true}
        # The kubelet does not apply fsGroup to hostPath volumes.
        - name: chown-state
          image: mockdriver:dev
          command: [chown, -R, "65532:65532", /state]
          resources:
            requests: {cpu: 10m, memory: 8Mi}
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            # DAC_OVERRIDE is for private directories, such as lost+found on ext4.
            capabilities: {drop: [ALL], add: [CHOWN, DAC_OVERRIDE]}
            runAsUser: 0
          volumeMounts:
            - {name: state, mountPath: /state}
      containers:
        - name: mockdriver
          image: mockdriver:dev
          args:
            - serve
            - --role=controller
            - --scenario=/scenario/scenario.yaml
            - --state=/state/state.db
            - --agents=[::]:9809
            - --agent-service-account=$(NAMESPACE)/mockdriver-node
            - --health=[::]:9807
            - --metrics=[::]:9808
            - --dashboard=127.0.0.1:8080
          envFrom:
            - configMapRef: {name: mockdriver-settings}
          env:
            - name: NAMESPACE
              valueFrom: {fieldRef: {fieldPath: metadata.namespace}}
            - {name: CSI_ENDPOINT, value: "unix:///csi/csi.sock"}
            - {name: MOCKDRIVER_CONTROL_ENDPOINT, value: "tcp://127.0.0.1:9000"}
            # No released sidecar completes a KEP-6011 registration; see components/kep-6011.
            - {name: MOCKDRIVER_CAPABILITY, value: NODE_INFO_FROM_CONTROLLER=off}
          ports:
            - {name: agents, containerPort: 9809}
            - {name: metrics, containerPort: 9808}
            - {name: health, containerPort: 9807}
          startupProbe:
            grpc: {port: 9807}
            periodSeconds: 2
            failureThreshold: 300
          livenessProbe:
            grpc: {port: 9807}
            timeoutSeconds: 10
            failureThreshold: 6
          resources:
            requests: {cpu: 100m, memory: 128Mi}
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities: {drop: [ALL]}
          volumeMounts:
            - {name: sockets, mountPath: /csi}
            - {name: scenario, mountPath: /scenario, readOnly: true}
            - {name: state, mountPath: /state}
            - {name: tmp, mountPath: /tmp}
        - name: csi-provisioner
          image: registry.k8s.io/sig-storage/csi-provisioner:v6.4.1
          args:
            - --csi-address=$(CSI_ADDRESS)
            - --kube-api-qps=100
            - --kube-api-burst=200
            - --extra-create-metadata
            - --enable-capacity
            - --capacity-ownerref-level=-1
            - --kube-api-capacity-qps=100
            - --kube-api-capacity-burst=200
          env:
            - {name: CSI_ADDRESS, value: /csi/csi.sock}
            - name: NAMESPACE
              valueFrom: {fieldRef: {fieldPath: metadata.namespace}}
          resources:
            requests: {cpu: 10m, memory: 32Mi}
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities: {drop: [ALL]}
          volumeMounts:
            - {name: sockets, mountPath: /csi}
        - name: csi-attacher
          image: registry.k8s.io/sig-storage/csi-attacher:v4.13.1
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
        - name: csi-resizer
          image: registry.k8s.io/sig-storage/csi-resizer:v2.3.1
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
      volumes:
        - name: sockets
          emptyDir: {}
        - name: tmp
          emptyDir: {}
        - name: scenario
          configMap: {name: mockdriver-scenario}
        - name: state
          persistentVolumeClaim: {claimName: mockdriver-state}
