"""A failure report starts with the test's own line, error and calls."""

import re
from contextlib import suppress

import pytest

from mockdriver.client import ControlError
from mockdriver.testing import CallsNotAsExpected, CsiError, connect
from mockdriver.testing.report import sections
from tests.requests import create

PUBLISH, NODE = "ControllerPublishVolume", "i-worker-1"
CLAIM = "csi.storage.k8s.io/pvc/name"
MOUNT = {"mount": {}, "access_mode": {"mode": "SINGLE_NODE_WRITER"}}


def publish(server, volume):
    with suppress(CsiError):
        server.csi.controller.ControllerPublishVolume(
            volume_id=volume, node_id=NODE, volume_capability=MOUNT
        )


@pytest.mark.parametrize("clue", ["fault", "pattern", "query", "disk", "fixture"])
def test_connected_report_starts_with_the_tests_own_volume(mockdriver, clue):
    with connect(mockdriver.endpoint) as driver:
        (driver if clue == "disk" else mockdriver).cloud.AddDisk(id="mine")
        if volume := {"fault": "mine", "pattern": "mi*"}.get(clue):
            driver.fail(PUBLISH, request={"volume_id": volume}, code="INTERNAL")
        publish(mockdriver, "mine")
        for number in range(4):
            with connect(mockdriver.endpoint) as other:
                other.cloud.AddDisk(id=f"other-{number}")
                other.fail(PUBLISH, request={"volume_id": f"other-{number}"}, code="INTERNAL")
                publish(mockdriver, f"other-{number}")
        failure = "timed out"
        if clue == "query":
            with pytest.raises(CallsNotAsExpected) as raised:
                driver.calls(PUBLISH, request={"volume_id": "mine"}).expect(exactly=2)
            failure = str(raised.value)

    (_, own), *others = sections(driver, failure, "['mine']" if clue == "fixture" else "")

    assert own.startswith("timeline of volume mine")
    assert "other-" not in failure + own
    assert "CloseSession" not in own or clue == "disk"
    assert ["other tests" in title for title, _ in others] == ([] if volume else [True])


def test_connected_report_shows_its_unfired_fault_and_none_for_another_claim(mockdriver):
    with connect(mockdriver.endpoint) as driver:
        for name in ("mine", "other"):
            mockdriver.fail(
                "CreateVolume",
                name=f"for-{name}",
                request={f"parameters.{CLAIM}": name},
                calls=2,
                code="INTERNAL",
            )
        volume = mockdriver.csi.controller.CreateVolume(
            name="pvc-1",
            volume_capabilities=[MOUNT],
            parameters={CLAIM: "mine", f"{CLAIM}space": "shop"},
        ).volume.volume_id
        unfired = driver.fail(
            PUBLISH, request={"volume_id": volume}, node_id="i-worker-2", code="INTERNAL"
        )
        publish(mockdriver, volume)

        [(_, timelines)] = sections(driver, "timed out")

    assert f"CreateFault name={unfired.name}" in timelines
    assert "for-mine" in timelines
    assert "for-other" not in timelines
    assert "no events" not in timelines


@pytest.mark.parametrize(
    ("fault", "query", "failure", "first", "is_certain"),
    [
        (None, None, "no pod for pvc/mine", "mine", False),
        (None, None, "timed out", "other-2", False),
        (None, {"node_id": NODE}, 'claim "mine" is pending', "mine", False),
        (None, {"node_id": NODE}, "timed out", "other-2", False),
        (None, {"request": {"name": "*"}}, "timed out", "other-2", False),
        (None, {"request": {"name": "pvc-mine"}}, "timed out", "mine", True),
        (None, {"request": {"parameters.tier": "other-0"}}, "timed out", "other-0", False),
        ({f"parameters.{CLAIM}": "mine"}, {"node_id": NODE}, "timed out", "mine", True),
        ({}, {"node_id": NODE}, "timed out", "mine", False),
    ],
)
def test_connected_report_labels_volumes_that_may_be_of_other_tests(
    mockdriver, fault, query, failure, first, is_certain
):
    with connect(mockdriver.endpoint) as driver:
        if fault is not None:
            driver.fail("CreateVolume", request=fault, delay=0.001, times=1)
        for name in ("mine", "other-0", "other-1", "other-2"):
            request = create(f"pvc-{name}", parameters={CLAIM: name, "tier": name})
            mockdriver.fail(PUBLISH, code="INTERNAL", times=1)
            publish(mockdriver, mockdriver.csi.controller.CreateVolume(request).volume.volume_id)
        if query:
            driver.calls(**query).wait()

    report = sections(driver, failure)

    volumes = re.findall(r"timeline of volume \S+ \(pvc-(.*)\)", report[0][1])
    assert volumes[0] == first
    assert {"other tests" not in title for title, _ in report} == {is_certain}
    assert volumes == ["mine"] or not is_certain


def test_connected_report_lists_no_call_for_another_volume_as_its_own(mockdriver):
    with connect(mockdriver.endpoint) as driver:
        driver.cloud.AddDisk(id="mine")
        publish(mockdriver, "mine")
        publish(mockdriver, "other")
        mockdriver.csi.identity.Probe()
        driver.calls().expect(in_this_order=[PUBLISH, "Probe"])
        driver.fail("*", delay=0.001)
        mockdriver.csi.identity.GetPluginInfo()

        own = driver.control.diagnostics.ChooseTimelines().own_calls

    assert (own.total, [call.sequence for call in own.calls]) == (3, [1, 3, 4])


def test_connected_wait_describes_only_calls_for_its_volume(mockdriver):
    mockdriver.cloud.AddDisk(id="mine")
    with connect(mockdriver.endpoint) as driver:
        publish(mockdriver, "mine")
        publish(mockdriver, "other")
        query = driver.calls(PUBLISH, request={"volume_id": "mine"}, code="NOT_FOUND")

        with pytest.raises(ControlError, match=r"nearest: call \d+, ControllerPublishVolume OK$"):
            query.wait(timeout_seconds=0.01)


def test_report_shows_each_call_once_and_no_empty_section(mockdriver):
    mockdriver.clear_log()
    assert sections(mockdriver) == []
    mockdriver.csi.identity.Probe()
    mockdriver.reset("journal")
    mockdriver.cloud.AddDisk(id="mine")
    mockdriver.cloud.fill(NODE)
    publish(mockdriver, "mine")

    (_, timelines), (_, log) = sections(mockdriver)

    assert (timelines + log).count(PUBLISH) == 1
    assert "SINGLE_NODE_WRITER" in timelines
    assert "Probe OK" in log


@pytest.mark.slow
@pytest.mark.usefixtures("forked_drivers")
def test_failure_is_located_in_the_test_and_names_the_scenario_file(pytester):
    pytester.makefile(".yaml", typo="clouds: {}")
    pytester.makeconftest("""
        import pytest

        @pytest.hookimpl(wrapper=True)
        def pytest_fixture_setup():  # pytest-asyncio has such a wrapper.
            return (yield)
    """)
    pytester.makepyfile(
        test_it="""
        import pytest

        def test_assertion(mockdriver):
            mockdriver.calls("Probe").expect(at_least=1)

        def test_cause(mockdriver):
            try:
                mockdriver.csi.controller.DeleteVolume()
            finally:
                raise RuntimeError

        def test_warning(mockdriver):
            mockdriver.calls(node_id="")

        @pytest.mark.mockdriver("typo.yaml")
        def test_scenario(mockdriver):
            pass
    """
    )

    result = pytester.runpytest("--mockdriver-strict", "-p", "no:hypothesispytest")

    result.stdout.fnmatch_lines(
        [
            "test_it.py:15: in test_scenario",
            "E *typo.yaml:1:1*",
            "test_it.py:4: CallsNotAsExpected",
            "test_it.py:8: CsiError",
            "test_it.py:13: mockdriver warnings are errors*",
        ]
    )
    result.stdout.no_fnmatch_line("*mockdriver/*.py:*")
