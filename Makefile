# Run `make help` for the targets. They are implemented in tools/, cluster/ and e2e/.
.DEFAULT_GOAL := help
.PHONY: help serve clients check test test-setup test-root test-extended soak e2e e2e-cgroup-v2 explore attacher-suite csimock storage-suite cluster kubernetes lock format clean real-node environment-run environment-dev lint go-programs chromium eslint

# The dashboard address for `make serve`. Port 0 selects a free port.
DASHBOARD ?= 127.0.0.1:0

# Creates or updates .venv with the first suitable Python.
environment = python=$$(tools/find-python) && "$$python" -m tools.environment
venv := .venv/bin

# Overrides for the local cluster; see docs/kubernetes/local-cluster.md.
setting = $(if $(2),MOCKDRIVER_E2E_$(1)='$(subst ','\'',$(2))')
programs := env $(call setting,KUBERNETES,$(KUBERNETES)) $(call setting,PROGRAMS,$(PROGRAMS)) $(call setting,ATTACHER,$(ATTACHER)) $(call setting,GATE,$(GATE))
cluster_options := $(if $(HOLLOW),--hollow) $(if $(EMPTY),--empty)

parallel := -n auto --dist worksteal
# pyproject.toml sets the timeout for each test.
# Cached bytecode halves the time that each worker spends collecting tests.
pytest := env -u PYTHONDONTWRITEBYTECODE $(venv)/pytest $(parallel)

# `make check` runs the in-process tests, with a sample of the seeds; see tests/seeds.py.
quick := $(addprefix tests/,checks cli cloud co control driver faults journal kube mounts play runtime scenario sidecar state story validation)

# WITHOUT='mounts browser' leaves out the tests with these pytest markers.
prerequisites = python=$$(tools/find-python) && "$$python" -m tools.prerequisites --without '$(WITHOUT)'

# Runs the tests that match a marker expression. The expressions of `make test` and
# `make test-extended` are complementary; see tests/extended.py.
run_tests = $(pytest) -m '$(1)$(foreach marker,$(WITHOUT), and not $(marker))'

help:
	@echo "make serve          Start the driver. Options: SCENARIO=name|file ENDPOINT=unix:///path DASHBOARD=host:port"
	@echo "make clients        Build grpcurl and csi-sanity into .cache/go/bin."
	@echo "make check          Run the linters, the type checker and the in-process tests, in about a minute."
	@echo "make test           Run the linters and tests of every kind except e2e, in about 5 minutes."
	@echo "make test-setup     Only download and build what make test needs, which then works offline."
	@echo "make test-root      Run the tests that make test skips without root. Use sudo."
	@echo "make test-extended  Run the long repetitions and slow variants that make test omits."
	@echo "make soak           Run the soak test. Options: MINUTES=10 SEED=number ATTACKS='names'"
	@echo "make e2e            Run the tests against a real Kubernetes cluster. Options: ARGS='pytest options' KUBERNETES=version|dir PROGRAMS=dir ATTACHER=file GATE=off"
	@echo "make e2e-cgroup-v2  Run a pod with a volume on cgroup v2, in a QEMU guest. Options: ARGS='tests' KUBERNETES=version|dir"
	@echo "make explore        Explore faults on real orchestrators. For options, pass ARGS=--help"
	@echo "make attacher-suite Test an attacher against KEP-6011. Options: ATTACHER=file ARGS='pytest options'"
	@echo "make csimock        Run the Kubernetes csimock tests. For options, pass ARGS=--help"
	@echo "make storage-suite  Run the Kubernetes external storage tests. For options, pass ARGS=--help"
	@echo "make cluster        Start a local Kubernetes cluster. Options: KUBERNETES=version|dir SCENARIO=name|file EMPTY=1 PROGRAMS=dir HOLLOW=1"
	@echo "make format         Format the code and apply lint fixes."
	@echo "make lock           Regenerate requirements/*.lock. UPGRADE=1 selects the newest versions."
	@echo "make clean          Remove .venv, caches and generated files."

serve: environment-run
	@exec $(venv)/mockdriver serve $(if $(SCENARIO),--scenario '$(SCENARIO)') $(if $(ENDPOINT),--endpoint '$(ENDPOINT)') $(if $(DASHBOARD),--dashboard '$(DASHBOARD)')

check: lint
	QUICK_TESTS=1 $(pytest) -q -o faulthandler_timeout=60 -m 'not (mounts or slow or extended)' $(quick)

test-setup:
	@$(prerequisites) browser mounts nodejs
	@$(environment) dev
	$(venv)/python -m tools.downloads

test: test-setup
	@$(MAKE) --no-print-directory lint
	$(call run_tests,not extended)

# After `make test`, this writes nothing to the checkout, so sudo leaves no files that root owns.
test-root:
	@export PYTHONDONTWRITEBYTECODE=1 REQUIRE_ALL=1 && $(prerequisites) mounts && $(environment) dev
	PYTHONDONTWRITEBYTECODE=1 $(venv)/pytest $(parallel) -p no:cacheprovider -m 'mounts and not extended'

test-extended:
	@$(prerequisites) browser docker history micromamba mounts
	@$(MAKE) --no-print-directory go-programs
	$(call run_tests,extended)

soak: environment-dev
	@exec $(venv)/python -m soak $(if $(MINUTES),--minutes $(MINUTES)) $(if $(SEED),--seed $(SEED)) $(if $(ATTACKS),--only $(ATTACKS))

# Most other tests use hollow nodes, which a prebuilt Kubernetes does not include.
e2e: environment-dev
	@exec $(programs) $(venv)/pytest -p e2e.prepare_tests $(if $(KUBERNETES),e2e/released,e2e) $(ARGS)

e2e-cgroup-v2: real-node environment-dev
	@exec $(programs) $(venv)/python -m e2e.cgroup_v2 $(ARGS)

# It builds only the programs and images that the selected workloads use. Cached bytecode speeds up
# each restart of the node-info sidecar.
explore: environment-dev
	@exec env -u PYTHONDONTWRITEBYTECODE $(programs) $(venv)/python -m e2e.explore $(ARGS)

attacher-suite: environment-dev
	@exec env -u PYTHONDONTWRITEBYTECODE $(programs) $(venv)/python -m e2e.kep_6011.attacher $(ARGS)

csimock: real-node environment-dev
	@exec $(programs) $(venv)/python -m e2e.csimock $(ARGS)

storage-suite: real-node environment-dev
	@exec $(programs) $(venv)/python -m e2e.storage_suite $(ARGS)

cluster: environment-dev
	@exec $(programs) $(venv)/python -m cluster.local_cluster --build $(cluster_options) $(if $(SCENARIO),'$(SCENARIO)')

kubernetes: environment-dev
	@exec $(programs) $(venv)/python -m cluster.prepare $(cluster_options)

clients: environment-run
	@$(venv)/python -m tools.go_programs grpcurl csi-sanity

lint: environment-dev
	$(venv)/ruff format --check
	$(venv)/ruff check
	$(venv)/mypy
	$(venv)/lint-imports

go-programs chromium eslint: environment-dev
	$(venv)/python -m tools.$(subst -,_,$@)

format: environment-dev
	$(venv)/ruff check --fix-only
	$(venv)/ruff format
	$(venv)/ruff check

lock: environment-dev
	$(venv)/python -m tools.lock $(if $(UPGRADE),--upgrade)

clean:
	rm -rf .venv .cache build dist csi_spec/csi_pb2* kubelet_spec/*_pb2* mockdriver/control/v1/*_pb2* mockdriver/relay/*_pb2* mockdriver/client/*_rpcs.py .mypy_cache .pytest_cache .ruff_cache .import_linter_cache .hypothesis

# Reports a missing requirement before any download.
real-node:
	@$(if $(filter -h --help,$(ARGS)),,python=$$(tools/find-python) && "$$python" -m tools.real_node)

environment-run:
	@$(environment) run

environment-dev:
	@$(environment) dev
