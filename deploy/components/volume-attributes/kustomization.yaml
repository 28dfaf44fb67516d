# Requires Kubernetes 1.34 or later.
apiVersion: kustomize.config.k8s.io/v1alpha1
kind: Component
resources:
  - class.yaml
