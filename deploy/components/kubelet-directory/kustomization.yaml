# For kubelets whose --root-dir is not /var/lib/kubelet. The overlay names the directory in a
# resource like overlays/microk8s/kubelet.yaml.
apiVersion: kustomize.config.k8s.io/v1alpha1
kind: Component
replacements:
  - source: {kind: ConfigMap, name: mockdriver-kubelet, fieldPath: data.directory}
    targets:
      - select: {kind: DaemonSet, name: mockdriver-node}
        fieldPaths:
          - spec.template.spec.containers.[name=agent].env.[name=KUBELET_DIR].value
          - spec.template.spec.containers.[name=agent].volumeMounts.[name=kubelet].mountPath
          - spec.template.spec.volumes.[name=kubelet].hostPath.path
