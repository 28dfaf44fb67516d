apiVersion: v1
kind: Namespace
metadata:
  name: mockdriver
  labels:
    # The agents mount volumes, which requires privileged containers.
    pod-security.kubernetes.io/enforce: privileged
