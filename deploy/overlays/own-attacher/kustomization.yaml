# The KEP-6011 flow with a csi-attacher that implements it, instead of the node-info sidecar.
# Set that attacher's image in your own kustomization; see docs/deploy.md.
apiVersion: kustomize.config.k8s.io/v1beta1
kind: Kustomization
resources:
  - ../kep-6011
patches:
  - path: controller.yaml
  - path: rbac.yaml
