# `make test` runs the tests, and `make explore` reruns one of them with a fault at each CSI call.
# ARGS adds options to either.
.PHONY: test explore sidecar

# A directory with kube-apiserver and etcd. If you do not set it, micromamba installs them.
export KUBEBUILDER_ASSETS ?= .envtest/bin

# -count=1 disables Go's test cache, which does not notice a new sidecar or mockdriver.
test: sidecar $(KUBEBUILDER_ASSETS)/kube-apiserver
	go test -count=1 -v $(ARGS)

# --thorough makes a failed test a finding, and --strict does the same for a warning. Only new
# findings fail. To accept one, run `make explore ARGS='--write-known known-findings.yaml'`.
explore: sidecar $(KUBEBUILDER_ASSETS)/kube-apiserver
	mockdriver explore --thorough --strict --preset kubernetes --kind refused --kind lost \
		--known known-findings.yaml $(ARGS) -- go test -run TestAttachAndDetach

# Builds the release that go.mod pins. To test your own code, replace `tool` with ./cmd/NAME.
sidecar:
	go build -o bin/ tool

.envtest/bin/kube-apiserver:
	micromamba create --yes --quiet --prefix ./.envtest --override-channels --channel conda-forge \
		kubernetes-server=1.34.3 etcd=3.4.16
