"""A test gets the same verdict on a driver of its own and on one that earlier tests have used."""

from contextlib import suppress

import pytest

from mockdriver.testing import CallsNotAsExpected, CsiError, StrictModeError, connect, start

pytestmark = [pytest.mark.slow, pytest.mark.usefixtures("forked_drivers")]

MOUNT = {"mount": {}, "access_mode": {"mode": "SINGLE_NODE_WRITER"}}
CHECKS = {
    "rules": lambda driver: driver.verify_rules(),
    "leaks": lambda driver: driver.expect_no_leaks(),
    "faults": lambda driver: driver.check_faults(),
    "never": lambda driver: driver.calls("DeleteVolume").expect(never=True),
    "no error": lambda driver: driver.calls(code="!OK").expect(never=True),
    "at least": lambda driver: driver.calls("Probe").expect(at_least=1),
}


def idle(driver, csi):
    pass


def correct(driver, csi):
    driver.fail("Probe", name="fired", delay=0.001)
    csi.identity.Probe()


def faulty(driver, csi, name="own"):
    driver.fail("ListVolumes", name=name, code="INTERNAL")
    csi.controller.CreateVolume(name=name, volume_capabilities=[MOUNT])
    with suppress(CsiError):
        csi.controller.DeleteVolume()


def verdicts(driver):
    failures = {}
    for name, check in CHECKS.items():
        try:
            check(driver)
        except CallsNotAsExpected as error:
            failures[name] = "warning" if isinstance(error, StrictModeError) else "failure"
    return failures


def run(body, driver, server, restarts):
    body(driver, server.csi)
    for _ in range(restarts):
        server.kill()
        server.restart()
    return verdicts(driver)


@pytest.fixture(
    scope="module", params=[["--state=state.db"], pytest.param([], marks=pytest.mark.extended)]
)
def server(request):
    with suppress(StrictModeError), start(serve_options=request.param, strict=True) as server:
        yield server


@pytest.mark.parametrize(
    ("body", "restarts"),
    [
        *((body, 0) for body in (idle, correct, faulty)),
        (faulty, 1),
        *(pytest.param(body, 2, marks=pytest.mark.extended) for body in (idle, correct, faulty)),
    ],
)
def test_connected_test_gets_the_verdict_of_a_started_one(server, body, restarts):
    server._end_test()
    server._begin_test(server._source)
    expected = run(body, server, server, restarts)
    server.control.faults.ClearFaults()
    server.reset("cloud")
    faulty(server, server.csi, "earlier")

    with suppress(StrictModeError), connect(server.endpoint, strict=True) as driver:
        actual = run(body, driver, server, restarts)

    assert actual == expected
    assert ("rules" in actual) == (body is not correct)
