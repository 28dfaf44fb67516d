"""The pytest fixtures, exercised in sample projects."""

from __future__ import annotations

import pytest

pytestmark = pytest.mark.usefixtures("forked_drivers")

Pytester = pytest.Pytester


@pytest.fixture(autouse=True)
def _disable_slow_plugins(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setenv("PYTEST_ADDOPTS", "-p no:cacheprovider -p no:hypothesispytest")


def assert_passes(pytester: Pytester, count: int, *options: str) -> pytest.RunResult:
    """Run the sample project and assert that `count` tests pass and none fail."""
    result = pytester.runpytest(*options)
    result.assert_outcomes(passed=count)
    return result


def failure_output(pytester: Pytester, *options: str) -> str:
    """Run the sample project, assert that exactly one test fails, and return the output."""
    result = pytester.runpytest(*options)
    assert result.parseoutcomes().get("failed", 0) + result.parseoutcomes().get("errors", 0) == 1
    return result.stdout.str()


def test_driver_is_reused_and_reset_between_tests(pytester: Pytester) -> None:
    pytester.makepyfile("""
        import pytest
        pids = set()

        @pytest.mark.parametrize("nth", [1, 2, 3])
        def test_it(mockdriver, nth):
            pids.add(mockdriver.pid)
            control = mockdriver.control
            assert len(control.cloud.GetNodeInfo(node_id="i-worker-1").published_volumes) == 10
            assert not control.faults.ListFaults().faults
            assert control.calls().count == 0
            assert not control.clock.GetClock().stopped
            assert control.state.GetServer().scenario == "kep-6011-example"
            assert not control.state.ListSnapshots().snapshots

            mockdriver.cloud.attach("i-worker-1", "vol-by-hand")
            mockdriver.fail("Probe", code="UNAVAILABLE")
            mockdriver.csi.node.NodeGetInfo()
            control.clock.StopClock()
            control.clock.advance("1h")
            control.state.SaveSnapshot(name="mine")
            if nth == 2:
                control.state.LoadScenario(name="three-zones")

        def test_all_tests_shared_one_process():
            assert len(pids) == 1
    """)

    assert_passes(pytester, 4)


def test_closest_marker_selects_the_scenario(pytester: Pytester) -> None:
    pytester.makepyfile("""
        import pathlib
        import pytest

        pids = set()
        pytestmark = pytest.mark.mockdriver("csi-sanity")

        def nodes(driver):
            pids.add(driver.pid)
            return [instance.id for instance in driver.cloud.ListInstances().instances]

        def test_module_marker(mockdriver):
            assert nodes(mockdriver) == ["i-sanity"]

        @pytest.mark.mockdriver(scenario="three-zones")
        class TestClassMarker:
            def test_it(self, mockdriver):
                assert nodes(mockdriver) == ["i-a", "i-b", "i-c"]

            @pytest.mark.mockdriver(scenario="scenario: x\\ncloud: {instances: [{id: i-text}]}")
            def test_function_marker(self, mockdriver):
                assert nodes(mockdriver) == ["i-text"]

        @pytest.mark.mockdriver({"scenario": "x", "cloud": {"instances": [{"id": "i-dict"}]}})
        def test_a_dict(mockdriver):
            assert nodes(mockdriver) == ["i-dict"]

        @pytest.mark.mockdriver(pathlib.Path("beside.yaml"))
        def test_a_path(mockdriver):
            assert nodes(mockdriver) == ["i-file"]

        @pytest.mark.mockdriver(scenario="beside.yaml")
        def test_a_file_beside_the_test(mockdriver):
            assert nodes(mockdriver) == ["i-file"]

        def test_all_tests_shared_one_process():
            assert len(pids) == 1
    """)
    pytester.makefile(".yaml", beside="scenario: beside\ncloud: {instances: [{id: i-file}]}")
    pytester.mkdir("elsewhere")

    assert_passes(pytester, 7, "--strict-markers")


def test_marker_sets_driver_options(pytester: Pytester) -> None:
    pytester.makepyfile("""
        import pytest

        @pytest.mark.mockdriver(driver_name="a.example.com")
        class TestNamed:
            def test_it(self, mockdriver):
                assert mockdriver.csi.identity.GetPluginInfo().name == "a.example.com"

            @pytest.mark.mockdriver(scenario="three-zones", nodes="*")
            def test_with_nodes_too(self, mockdriver):
                assert mockdriver.csi.identity.GetPluginInfo().name == "a.example.com"
                assert mockdriver.csi.node_of("i-b").NodeGetInfo().node_id == "i-b"

        @pytest.mark.mockdriver(capabilities={"GET_NODE_INFO": False})
        def test_without_a_capability(mockdriver):
            enabled = mockdriver.control.state.GetServer().capabilities
            assert "controller.GET_NODE_INFO" not in enabled
            assert "controller.PUBLISH_UNPUBLISH_VOLUME" in enabled
    """)

    assert_passes(pytester, 3)


def test_unknown_marker_option_error_lists_the_valid_options(pytester: Pytester) -> None:
    pytester.makepyfile("""
        import pytest

        @pytest.mark.mockdriver(nodez="*")
        def test_it(mockdriver):
            pass
    """)

    assert "unknown option nodez; valid options: scenario, capabilities, " in failure_output(
        pytester
    )


def test_invalid_scenario_fails_only_its_own_test(pytester: Pytester) -> None:
    pytester.makepyfile("""
        import pytest

        def test_before(mockdriver):
            pass

        @pytest.mark.mockdriver(scenario="{scenario: x, clowd: {}}")
        def test_invalid_scenario(mockdriver):
            pass

        def test_after(mockdriver):
            assert mockdriver.control.state.GetServer().scenario == "kep-6011-example"
    """)

    result = pytester.runpytest()

    result.assert_outcomes(passed=2, errors=1)
    assert "clowd" in result.stdout.str()


def test_factory_returns_a_separate_driver_for_each_call(pytester: Pytester) -> None:
    pytester.makepyfile("""
        pids = []

        def test_two(mockdriver_factory, mockdriver):
            a = mockdriver_factory(driver_name="a.example.com")
            b = mockdriver_factory("beside.yaml", driver_name="b.example.com")
            names = [driver.csi.identity.GetPluginInfo().name for driver in (a, b, mockdriver)]
            assert names == ["a.example.com", "b.example.com", "mock.csi.example.com"]
            assert len({a.pid, b.pid, mockdriver.pid}) == 3
            assert b.csi.node.NodeGetInfo().node_id == "i-file"
            a.cloud.attach("i-worker-1", "vol-by-hand")
            pids.extend([a.pid, b.pid])

        def test_reused_driver_is_reset(mockdriver_factory):
            a = mockdriver_factory(driver_name="a.example.com")
            same = mockdriver_factory(driver_name="a.example.com")
            assert a.pid in pids
            assert same.pid not in pids
            assert len(a.cloud.GetNodeInfo(node_id="i-worker-1").published_volumes) == 10
    """)
    pytester.makefile(".yaml", beside="scenario: beside\ncloud: {instances: [{id: i-file}]}")

    assert_passes(pytester, 2)


def test_failure_report_shows_the_timeline_of_the_volume_that_the_error_names(
    pytester: Pytester,
) -> None:
    pytester.makepyfile("""
        def test_it(mockdriver):
            mockdriver.cloud.attach("i-worker-1", "vol-suspect")
            mockdriver.cloud.attach("i-worker-1", "vol-bystander")
            raise AssertionError("vol-suspect is still attached")
    """)

    output = failure_output(pytester)

    assert "timeline of volume vol-suspect" in output
    assert "out-of-band  Attach instance=i-worker-1 disk=vol-suspect" in output
    assert "timeline of volume vol-bystander" not in output


def test_failure_report_includes_the_calls_of_each_driver(pytester: Pytester) -> None:
    pytester.makepyfile("""
        def test_before(mockdriver):
            mockdriver.csi.identity.GetPluginInfo()

        def test_it(mockdriver, mockdriver_factory):
            other = mockdriver_factory(driver_name="other.example.com")
            other.csi.identity.GetPluginCapabilities()
            mockdriver.csi.node.NodeGetInfo()
            assert False
    """)

    output = failure_output(pytester)

    assert output.count(" of <mockdriver kep-6011-example at unix:") == 2
    assert "NodeGetInfo on i-worker-1 -> OK" in output
    assert 'response: {"accessible' in output
    assert "GetPluginCapabilities {} -> OK" in output
    assert "GetPluginInfo" not in output  # that call belongs to test_before


def test_teardown_failure_report_includes_the_calls(pytester: Pytester) -> None:
    pytester.makepyfile("""
        import pytest

        @pytest.fixture
        def published(mockdriver):
            yield
            mockdriver.csi.node.NodeGetInfo()
            assert False

        def test_it(published):
            pass
    """)

    assert "NodeGetInfo on i-worker-1 -> OK" in failure_output(pytester)


def test_failure_report_shows_exit_code_and_log_of_a_dead_driver(pytester: Pytester) -> None:
    pytester.makepyfile("""
        def test_it(mockdriver):
            mockdriver.csi.node.NodeGetInfo()
            mockdriver.log  # reading the log flushes it
            mockdriver.kill()
            assert False
    """)

    output = failure_output(pytester)

    assert "unavailable: the driver exited with code -9" in output
    assert "NodeGetInfo OK" in output


def test_killed_driver_is_replaced_for_the_next_test(pytester: Pytester) -> None:
    pytester.makepyfile("""
        import pytest

        @pytest.mark.parametrize("nth", [1, 2])
        def test_it(mockdriver, nth):
            assert mockdriver.csi.node.NodeGetInfo().node_id == "i-worker-1"
            mockdriver.kill()
    """)

    assert_passes(pytester, 2)


def test_held_calls_are_released_after_a_failed_test(pytester: Pytester) -> None:
    pytester.makepyfile("""
        calls = []

        def test_it(mockdriver):
            held = mockdriver.hold("NodeGetInfo")
            calls.append(mockdriver.csi.node.NodeGetInfo.begin())
            held.wait_for(1)
            assert False

        def test_after(mockdriver):
            assert calls[0].result().node_id == "i-worker-1"
            assert mockdriver.csi.node.NodeGetInfo().node_id == "i-worker-1"
    """)

    result = pytester.runpytest()

    result.assert_outcomes(passed=1, failed=1)


@pytest.mark.extended
def test_each_xdist_worker_has_its_own_driver(pytester: Pytester) -> None:
    pytester.makepyfile("""
        import pathlib
        import pytest

        @pytest.mark.parametrize("nth", range(6))
        def test_it(mockdriver, nth, worker_id):
            assert mockdriver.calls().count == 0
            mockdriver.cloud.attach("i-worker-1", f"vol-{nth}")
            ids = mockdriver.csi.controller.ControllerGetNodeInfo(node_id="i-worker-1")
            assert len(ids.published_volumes) == 11
            with pathlib.Path("pids").open("a") as file:
                file.write(f"{worker_id} {mockdriver.pid}\\n")
            assert nth != 5
    """)

    result = pytester.runpytest_subprocess("-n", "2")

    result.assert_outcomes(passed=5, failed=1)
    assert "- calls of <mockdriver kep-6011-example" in result.stdout.str()
    pairs = {tuple(line.split()) for line in (pytester.path / "pids").read_text().splitlines()}
    workers, pids = zip(*pairs, strict=True)
    assert len(set(pids)) == len(set(workers)) == len(pairs)


def test_plugin_does_not_import_grpc_unless_a_fixture_is_used(pytester: Pytester) -> None:
    pytester.makepyfile("""
        import sys

        def test_it():
            assert "mockdriver.pytest_plugin" in sys.modules
            for name in ("grpc", "google.protobuf", "mockdriver.testing"):
                assert name not in sys.modules
    """)

    result = pytester.runpytest_subprocess("--strict-markers")

    result.assert_outcomes(passed=1)


@pytest.mark.slow
def test_state_file_and_restarts_of_one_test_do_not_reach_the_next(pytester: Pytester) -> None:
    pytester.makepyfile("""
        import pytest

        MOUNT = {"mount": {}, "access_mode": {"mode": "SINGLE_NODE_WRITER"}}
        seen = []

        @pytest.mark.mockdriver(seed=1, strict=True, serve_options=["--state", "state.db"])
        @pytest.mark.parametrize("nth", [1, 2])
        def test_it(mockdriver, nth):
            assert mockdriver.mark() == -1
            mockdriver.calls("CreateVolume").expect(never=True)
            mockdriver.csi.controller.CreateVolume(name="a", volume_capabilities=[MOUNT])
            mockdriver.restart()
            with pytest.raises(AssertionError, match="created by call 1,") as leak:
                mockdriver.expect_no_leaks()
            seen.append((mockdriver.socket, str(leak.value)))
            assert seen[0] == seen[-1]
    """)

    assert_passes(pytester, 2)


def test_next_test_does_not_inherit_closed_clients(pytester: Pytester) -> None:
    pytester.makepyfile("""
        import pytest

        @pytest.mark.parametrize("nth", [1, 2])
        def test_it(mockdriver, nth):
            mockdriver.csi.identity.Probe()
            assert mockdriver.mark() == 1
            mockdriver.csi.close()
            mockdriver.control.close()
    """)

    assert_passes(pytester, 2)


def test_every_attempt_of_a_strict_test_checks_its_faults(pytester: Pytester, mockdriver) -> None:
    pytester.makeconftest("""
        from _pytest.runner import runtestprotocol

        def pytest_runtest_protocol(item):
            runtestprotocol(item, log=False)  # As pytest-rerunfailures does, hide one attempt.

        def pytest_exception_interact(call):  # Other plugins rerun a test only for an exception.
            print("raised", call.excinfo.typename)
    """)
    pytester.makepyfile(f"""
        def test_it(mockdriver_factory):
            mockdriver_factory.connect("{mockdriver.endpoint}").fail("Probe", code="INTERNAL")
    """)

    output = failure_output(pytester, "--mockdriver-strict")

    assert "never fired" in output
    assert "raised Failed" in output


def test_only_a_skip_of_the_whole_test_excuses_its_warnings(pytester: Pytester, mockdriver) -> None:
    pytester.makepyfile(f"""
        import pytest

        @pytest.fixture
        def driver(mockdriver_factory):
            driver = mockdriver_factory.connect("{mockdriver.endpoint}")
            driver.fail("Probe", code="INTERNAL")
            return driver

        def test_skipped(driver):
            driver.calls(node_id="")
            pytest.skip()

        def test_fault(driver, subtests):
            with subtests.test():
                pytest.skip()

        def test_warning(driver, subtests, mockdriver_factory):
            driver.calls(node_id="")
            mockdriver_factory.connect(driver.control_endpoint, strict=False).calls(node_id="")
            with subtests.test():
                pytest.skip()
    """)

    result = pytester.runpytest("--mockdriver-strict")

    result.stdout.fnmatch_lines(["FAILED *test_warning*", "ERROR *test_fault*", "* 1 error in *"])
