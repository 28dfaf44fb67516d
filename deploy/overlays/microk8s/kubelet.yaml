# The input of components/kubelet-directory. The annotation keeps it out of the cluster.
apiVersion: v1
kind: ConfigMap
metadata:
  name: mockdriver-kubelet
  annotations: {config.kubernetes.io/local-config: "true"}
data:
  directory: /var/snap/microk8s/common/var/lib/kubelet
