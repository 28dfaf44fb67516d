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
            - {name: MOCKDRIVER_TLS_CA, value: /tls/ca.crt}
          volumeMounts:
            - {name: tls, mountPath: /tls, readOnly: true}
      volumes:
        - name: tls
          secret:
            secretName: mockdriver-tls
            items:
              - {key: ca.crt, path: ca.crt}
