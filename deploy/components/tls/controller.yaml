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
            - {name: MOCKDRIVER_AGENT_TLS_CERT, value: /tls/tls.crt}
            - {name: MOCKDRIVER_AGENT_TLS_KEY, value: /tls/tls.key}
          volumeMounts:
            - {name: tls, mountPath: /tls, readOnly: true}
      volumes:
        - name: tls
          secret: {secretName: mockdriver-tls}
