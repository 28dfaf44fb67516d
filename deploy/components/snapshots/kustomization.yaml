# Requires the snapshot CRDs and a snapshot-controller. The group snapshot CRDs are optional.
apiVersion: kustomize.config.k8s.io/v1alpha1
kind: Component
resources:
  - rbac.yaml
  - class.yaml
patches:
  - path: controller.yaml
