# Requires the snapshot and group snapshot CRDs and a snapshot-controller in the cluster.
apiVersion: kustomize.config.k8s.io/v1alpha1
kind: Component
resources:
  - rbac.yaml
  - class.yaml
patches:
  - path: controller.yaml
