# Run `make help` for the targets. They are implemented in tools/ and e2e/.
.DEFAULT_GOAL := help
.PHONY: help serve check test test-extended soak e2e explore storage-suite cluster kubernetes lock format clean environment-run environment-dev lint go-programs chromium eslint

# The dashboard address for `make serve`. Port 0 selects a free port.
DASHBOARD ?= 127.0.0.1:0

# Creates or updates .venv with the first suitable Python.
environment = python=$$(tools/find-python) && "$$python" -m tools.environment
venv := .venv/bin

# Overrides for the local cluster; see docs/real-kubernetes.md.
setting = $(if $(2),MOCKDRIVER_E2E_$(1)='$(subst ','\'',$(2))')
programs := env $(call setting,KUBERNETES,$(KUBERNETES)) $(call setting,PROGRAMS,$(PROGRAMS)) $(call setting,ATTACHER,$(ATTACHER)) $(call setting,GATE,$(GATE))
cluster_options := $(if $(HOLLOW),--hollow) $(if $(EMPTY),--empty)

# pyproject.toml sets the timeout for each test.
# Cached bytecode halves the time that each worker spends collecting tests.
pytest := env -u PYTHONDONTWRITEBYTECODE $(venv)/pytest -n auto --dist worksteal

# `make check` runs the in-process tests, with a sample of the seeds; see tests/seeds.py.
quick := $(addprefix tests/,checks cli cloud co control driver faults journal kube mounts play runtime scenario sidecar state story validation)

# Runs the tests that match a marker expression. The expressions of `make test` and
# `make test-extended` are complementary; see tests/extended.py.
run_tests = mounts=$$($(venv)/python -m tools.real_mounts) && $(pytest) -m "$(1) $$mounts"

help:
	@echo "make serve          Start the driver. Options: SCENARIO=name|file ENDPOINT=unix:///path DASHBOARD=host:port"
	@echo "make check          Run the linters, the type checker and the in-process tests, in about a minute."
	@echo "make test           Run the linters and tests of every kind except e2e, in about 6 minutes."
	@echo "make test-extended  Run the long repetitions and slow variants that make test omits."
	@echo "make soak           Run the soak test. Options: MINUTES=10 SEED=number ATTACKS='names'"
	@echo "make e2e            Run the tests against a real Kubernetes cluster. Options: ARGS='pytest options' KUBERNETES=version|dir PROGRAMS=dir ATTACHER=file GATE=off"
	@echo "make explore        Explore faults on real orchestrators. For options, pass ARGS=--help"
	@echo "make storage-suite  Run the Kubernetes external storage tests. For options, pass ARGS=--help"
	@echo "make cluster        Start a local Kubernetes cluster. Options: KUBERNETES=version|dir SCENARIO=name|file EMPTY=1 PROGRAMS=dir HOLLOW=1"
	@echo "make format         Format the code and apply lint fixes."
	@echo "make lock           Regenerate requirements/*.lock. UPGRADE=1 selects the newest versions."
	@echo "make clean          Remove .venv, caches and generated files."

serve: environment-run
	@exec $(venv)/mockdriver serve $(if $(SCENARIO),--scenario '$(SCENARIO)') $(if $(ENDPOINT),--endpoint '$(ENDPOINT)') $(if $(DASHBOARD),--dashboard '$(DASHBOARD)')

check: lint
	QUICK_TESTS=1 $(pytest) -q -o faulthandler_timeout=60 -m 'not (mounts or slow or extended)' $(quick)

test:
	$(MAKE) --jobs lint go-programs chromium eslint
	$(call run_tests,not extended)

test-extended:
	$(MAKE) --jobs go-programs chromium
	$(call run_tests,extended)

soak: environment-dev
	@exec $(venv)/python -m soak $(if $(MINUTES),--minutes $(MINUTES)) $(if $(SEED),--seed $(SEED)) $(if $(ATTACKS),--only $(ATTACKS))

# Most other tests use hollow nodes, which a prebuilt Kubernetes does not include.
e2e: kubernetes
	@exec $(programs) $(venv)/pytest $(if $(KUBERNETES),e2e/released,e2e) $(ARGS)

# It builds only the programs and images that the selected workloads use. Cached bytecode speeds up
# each restart of the node-info sidecar.
explore: environment-dev
	@exec env -u PYTHONDONTWRITEBYTECODE $(programs) $(venv)/python -m e2e.explore $(ARGS)

storage-suite: kubernetes
	@exec $(programs) $(venv)/python -m e2e.storage_suite $(ARGS)

cluster: kubernetes
	@exec $(programs) $(venv)/python -m e2e.local_cluster $(cluster_options) $(if $(SCENARIO),'$(SCENARIO)')

kubernetes: environment-dev
	@exec $(programs) $(venv)/python -m e2e.prepare $(cluster_options)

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

environment-run:
	@$(environment) run

environment-dev:
	@$(environment) dev
