"""A marker or a parameter configures the driver, or causes a message that says why not."""

import pytest


@pytest.fixture
def run(pytester):
    def run(source):
        pytester.makepyfile(source)
        plugins = ("-p", "no:cacheprovider", "-p", "no:hypothesispytest")
        return pytester.runpytest("--mockdriver-strict", *plugins)

    return run


def test_unread_marker_causes_only_a_notice(run):
    result = run("""
        import pytest
        pytestmark = pytest.mark.mockdriver("three-zones", node="i-a", strict=True)

        def test_factory(mockdriver_factory):
            mockdriver_factory()

        @pytest.mark.mockdriver(seed=1)
        def test_own_marker():
            pass

        def test_factory_with_a_scenario(mockdriver_factory):
            mockdriver_factory("csi-sanity")

        def test_without_a_driver():
            pass

        def test_late_fixture(request):
            request.getfixturevalue("mockdriver")
    """)

    result.assert_outcomes(passed=5)
    result.stdout.no_fnmatch_line("*with_a_scenario*")
    result.stdout.fnmatch_lines(
        ["*notice: *sets node, scenario, but*", "*notice: *sets seed, but*"]
    )


def test_indirect_parameter_selects_the_scenario_unless_an_override_reads_it(run):
    run("""
        import pytest

        @pytest.mark.mockdriver("csi-sanity")
        @pytest.mark.parametrize("mockdriver", ["three-zones"], indirect=True)
        def test_indirect(mockdriver):
            assert mockdriver.csi.node.NodeGetInfo().node_id == "i-a"

        class TestOverride:
            @pytest.fixture(params=["i-9"])
            def mockdriver(self, mockdriver, request):
                mockdriver.cloud.AddInstance(id=request.param)
                return mockdriver

            def test_default(self, mockdriver):
                assert mockdriver.csi.node.NodeGetInfo().node_id == "i-worker-1"
    """).assert_outcomes(passed=2)


def test_override_that_ignores_the_indirect_parameter_causes_a_notice(run):
    result = run("""
        import pytest

        @pytest.fixture
        def mockdriver(mockdriver, request):
            return mockdriver

        @pytest.mark.parametrize("mockdriver", ["three-zones"], indirect=True)
        def test_it(mockdriver):
            pass
    """)

    result.assert_outcomes(passed=1)
    result.stdout.fnmatch_lines(["*notice: the parameter 'three-zones' does not select*"])


def test_notices_are_shown_without_failing_a_strict_test(run):
    result = run("""
        import pytest
        pytestmark = pytest.mark.mockdriver(capabilities={"GET_CAPACITY": False})

        @pytest.mark.mockdriver(capabilities={}, strict=True)
        def test_it(mockdriver):
            mockdriver.cloud.ChangeInstance(id="i-worker-1", type=None)
            mockdriver.fail("Probe", code="INTERNAL", times=0, optional=True)
    """)

    result.assert_outcomes(passed=1)
    result.stdout.fnmatch_lines(
        [
            "*capabilities: *omits GET_CAPACITY",
            "*times: 0 means no limit*",
            "*type: the value was removed*",
        ]
    )


def test_scenario_in_serve_options_applies_unless_the_test_names_another(run):
    result = run("""
        def test_it(mockdriver_factory):
            driver = mockdriver_factory(serve_options=["--scenario", "three-zones"])
            assert driver.csi.node.NodeGetInfo().node_id == "i-a"

        def test_both(mockdriver_factory):
            mockdriver_factory("csi-sanity", serve_options=["--scenario", "three-zones"])
    """)

    result.assert_outcomes(passed=1, failed=1)
    result.stdout.fnmatch_lines(["*test_both: --scenario*ignored*"])
