apiVersion: kustomize.config.k8s.io/v1beta1
kind: Kustomization
namespace: mockdriver
resources:
  - namespace.yaml
  - driver.yaml
  - rbac.yaml
  - state.yaml
  - controller.yaml
  - node.yaml
  - network-policy.yaml
configMapGenerator:
  - name: mockdriver-scenario
    files: [scenario.yaml]
  - name: mockdriver-settings
    literals: [MOCKDRIVER_DRIVER_NAME=mock.csi.example.com]
