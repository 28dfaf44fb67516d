apiVersion: apps/v1
kind: Deployment
metadata:
  name: mockdriver-controller
  namespace: mockdriver
spec:
  template:
    spec:
      containers:
        - name: mockdriver
          env:
            - {name: MOCKDRIVER_CAPABILITY, $patch: delete}
        - name: node-info-sidecar
          image: mockdriver:dev
          args:
            - node-info-sidecar
            - --csi-address=/csi/csi.sock
            - --proxy-address=/csi/attacher.sock
            - --http-endpoint=:9810
          ports:
            - {name: node-info, containerPort: 9810}
          startupProbe:
            httpGet: {path: /healthz, port: node-info}
            periodSeconds: 2
            failureThreshold: 300
          livenessProbe:
            httpGet: {path: /healthz, port: node-info}
            timeoutSeconds: 10
            failureThreshold: 6
          resources:
            requests: {cpu: 10m, memory: 96Mi}
          securityContext:
            # This container must run as the driver's user, which owns the socket. Here the pod sets
            # that user. Next to a driver that runs as root, add `runAsUser: 0`.
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities: {drop: [ALL]}
          volumeMounts:
            - {name: sockets, mountPath: /csi}
            - {name: tmp, mountPath: /tmp}
        - name: csi-attacher
          env:
            - {name: CSI_ADDRESS, value: /csi/attacher.sock}
