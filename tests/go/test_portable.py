"""The tests in `portable` pass in strict mode. e2e/deployment runs them on Kubernetes."""

from contextlib import ExitStack

import pytest

from mockdriver.testing import start
from tests.go.apps import CASES, PARALLEL_CASES, CsiApp, case_runner, serving_apps

pytestmark = [pytest.mark.go, pytest.mark.slow]


@pytest.fixture(scope="module", params=["python", "go"])
def run(request, tmp_path_factory):
    return case_runner(request.param, tmp_path_factory.mktemp("cases"))


@pytest.mark.extended
def test_cases_pass_against_a_started_driver(run):
    with ExitStack() as stack, serving_apps(lambda name: CsiApp(name, stack)) as url:
        run([*PARALLEL_CASES, "restart"], E2E_APPS=url)


@pytest.mark.extended_except("[go]")
@pytest.mark.usefixtures("forked_drivers")
def test_cases_pass_against_a_connected_driver_and_leave_nothing(run):
    options = {"own_control_socket": True, "serve_options": ["--state", "state.db"]}
    with (
        start(CASES / "scenario.yaml", **options) as server,
        ExitStack() as stack,
        serving_apps(lambda name: CsiApp(name, stack, server)) as url,
    ):
        before = server.cloud.GetInstance(id="node-b")

        for names in (PARALLEL_CASES, ["restart"]):
            run(names, E2E_APPS=url, E2E_CONTROL=server.control_endpoint)

            assert server.cloud.GetInstance(id="node-b") == before
            assert not server.control.faults.ListFaults().faults
