# Before Kubernetes 1.38, the nodes would silently use the traditional flow. The component has no
# such check, because other overlays that include it are useful on those versions too.
apiVersion: apps/v1
kind: Deployment
metadata:
  name: mockdriver-controller
  namespace: mockdriver
spec:
  template:
    spec:
      initContainers:
        - name: require-kep-6011
          image: mockdriver:dev
          command: [python, -m, mockdriver.kube.require_kep_6011]
          resources:
            requests: {cpu: 10m, memory: 32Mi}
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities: {drop: [ALL]}
          terminationMessagePolicy: FallbackToLogsOnError
