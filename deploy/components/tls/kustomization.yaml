# Encrypts agent traffic. Requires the Secret mockdriver-tls with tls.crt, tls.key and ca.crt.
apiVersion: kustomize.config.k8s.io/v1alpha1
kind: Component
patches:
  - path: controller.yaml
  - path: node.yaml
