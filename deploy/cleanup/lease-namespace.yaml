# Unlike a patch, a transformer runs after the kustomization has set its namespace.
apiVersion: builtin
kind: PatchTransformer
metadata:
  name: lease-namespace
target: {kind: Lease}
patch: |
  - {op: replace, path: /metadata/namespace, value: kube-system}
