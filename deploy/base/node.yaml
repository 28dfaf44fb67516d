apiVersion: apps/v1
kind: DaemonSet
metadata:
  name: mockdriver-node
spec:
  selector:
    matchLabels:
      app.kubernetes.io/name: mockdriver-node
  updateStrategy:
    rollingUpdate: {maxUnavailable: 100%}
  template:
    metadata:
      labels:
        app.kubernetes.io/name: mockdriver-node
    spec:
      serviceAccountName: mockdriver-node
      enableServiceLinks: false
      nodeSelector:
        kubernetes.io/os: linux
      tolerations:
        - operator: Exists
      containers:
        - name: agent
          image: mockdriver:dev
          args:
            - agent
            - --endpoint=$(KUBELET_DIR)/plugins/$(MOCKDRIVER_DRIVER_NAME)/csi.sock
            - --kubelet-registration-dir=$(KUBELET_DIR)/plugins_registry
            - --token-file=/credentials/token
            - --node-mounts=bind
            - --volumes-dir=/data/$(MOCKDRIVER_DRIVER_NAME)/volumes
            - --health=[::]:9807
          envFrom:
            - configMapRef: {name: mockdriver-settings}
          env:
            - {name: MOCKDRIVER_CONTROLLER, value: "mockdriver-controller:9809"}
            - name: MOCKDRIVER_NODE
              valueFrom: {fieldRef: {fieldPath: spec.nodeName}}
            - {name: KUBELET_DIR, value: /var/lib/kubelet}
          ports:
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
            requests: {cpu: 10m, memory: 80Mi}
          securityContext:
            privileged: true
            runAsUser: 0
            runAsGroup: 0
            readOnlyRootFilesystem: true
          volumeMounts:
            - {name: kubelet, mountPath: /var/lib/kubelet, mountPropagation: Bidirectional}
            - {name: dev, mountPath: /dev}
            - {name: data, mountPath: /data}
            - {name: credentials, mountPath: /credentials, readOnly: true}
      volumes:
        - name: kubelet
          hostPath: {path: /var/lib/kubelet, type: Directory}
        - name: dev
          hostPath: {path: /dev, type: Directory}
        - name: data
          hostPath: {path: /var/lib/mockdriver, type: DirectoryOrCreate}
        # With this audience the token is not valid for the Kubernetes API.
        - name: credentials
          projected:
            sources:
              - serviceAccountToken: {path: token, audience: mockdriver}
