# Lets the sidecars read the Secrets that a StorageClass or VolumeSnapshotClass names. It grants
# access to every Secret in the cluster.
apiVersion: kustomize.config.k8s.io/v1alpha1
kind: Component
resources:
  - rbac.yaml
