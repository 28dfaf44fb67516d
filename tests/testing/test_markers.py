"""A marker or a parameter configures the driver, or causes a message that says why not."""

import pytest

pytestmark = pytest.mark.usefixtures("forked_drivers")


@pytest.fixture
def run(pytester):
    def run(source):
        pytester.makepyfile(source)
        plugins = ("-p", "no:cacheprovider", "-p", "no:hypothesispytest")
        return pytester.runpytest("--mockdriver-strict", *plugins)

    return run


def test_unread_marker_fails_a_strict_test(run):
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

    result.assert_outcomes(passed=3, failed=2)
    result.stdout.no_fnmatch_line("*with_a_scenario*")
    result.stdout.fnmatch_lines(["E *sets node, scenario, but*", "E *sets seed, but*"])


def test_marker_fails_no_test_that_may_read_it(run, mockdriver):
    result = run(f"""
        import pytest
        from mockdriver.testing import connect

        @pytest.fixture
        def fixed():
            with connect("{mockdriver.endpoint}") as driver:
                yield driver

        @pytest.fixture
        def own(request, fixed):
            return fixed

        @pytest.fixture
        def settings(request):
            return request.node.get_closest_marker("mockdriver").kwargs

        @pytest.fixture
        def cluster(request, mockdriver_factory): ...

        marked = pytest.mark.mockdriver(seed=1)

        @marked
        def test_request(request): ...

        @marked
        def test_own(own): ...

        @marked
        def test_settings(settings): ...

        @marked
        def test_cluster(cluster): ...

        @marked
        def test_ignored(fixed, tmp_path): ...
    """)

    result.assert_outcomes(passed=4, failed=1)
    result.stdout.fnmatch_lines(["*test_settings: notice: *sets seed*", "FAILED *test_ignored*"])
    result.stdout.no_fnmatch_line("*test_own*")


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
