# For nodes that enforce SELinux. The kubelet does not relabel hostPath volumes, so a confined
# controller cannot write its state. The agents are privileged and therefore unconfined.
apiVersion: kustomize.config.k8s.io/v1alpha1
kind: Component
patches:
  - path: controller.yaml
