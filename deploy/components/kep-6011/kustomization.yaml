# Nodes get their topology and volume limit from ControllerGetNodeInfo.
apiVersion: kustomize.config.k8s.io/v1alpha1
kind: Component
resources:
  - node-info-rbac.yaml
  - node-info-binding.yaml
patches:
  - path: controller.yaml
  - path: driver.yaml
