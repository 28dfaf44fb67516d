apiVersion: apps/v1
kind: Deployment
metadata:
  name: mockdriver-controller
  namespace: mockdriver
spec:
  template:
    spec:
      securityContext:
        seLinuxOptions: {type: spc_t}
