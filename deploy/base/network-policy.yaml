apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  name: mockdriver
spec:
  podSelector:
    matchExpressions:
      - key: app.kubernetes.io/name
        operator: In
        values: [mockdriver-controller, mockdriver-node]
  policyTypes: [Ingress]
  ingress:
    - from:
        - podSelector:
            matchLabels:
              app.kubernetes.io/name: mockdriver-node
      ports:
        - port: 9809
    # Health probes, the driver's metrics and the node-info sidecar's metrics.
    - ports:
        - port: 9807
        - port: 9808
        - port: 9810
