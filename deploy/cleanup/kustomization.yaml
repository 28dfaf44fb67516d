# Deletes the state and volume data of ALL mockdriver installations from every node.
apiVersion: kustomize.config.k8s.io/v1beta1
kind: Kustomization
namespace: mockdriver-cleanup
resources:
  - cleanup.yaml
transformers:
  - lease-namespace.yaml
