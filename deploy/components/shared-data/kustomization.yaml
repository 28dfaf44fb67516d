# Requires that all nodes share one kernel and the directory /var/lib/mockdriver-shared.
apiVersion: kustomize.config.k8s.io/v1alpha1
kind: Component
patches:
  - path: controller.yaml
  - path: node.yaml
