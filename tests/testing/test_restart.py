"""A started driver survives restarts, and passes nothing on to the next test."""

import os

import grpc
import pytest

from mockdriver.client import ControlClient
from mockdriver.testing import CsiError, EvidenceMissing, StrictModeError
from mockdriver.testing.options import ScenarioSource
from mockdriver.testing.pool import Pool

pytestmark = [pytest.mark.slow, pytest.mark.usefixtures("forked_drivers")]

SOURCE = ScenarioSource("kep-6011-example")


@pytest.fixture
def pool():
    pool = Pool()
    yield pool
    pool.close()


def test_stubs_channels_and_barriers_survive_a_restart(mockdriver_factory):
    driver = mockdriver_factory(nodes="*")
    probe = driver.channel().unary_unary("/csi.v1.Identity/Probe")
    controller, node, cloud = driver.csi.controller, driver.csi.node_of("i-worker-1"), driver.cloud
    ready = probe(b"")

    with driver.hold("ControllerGetNodeInfo") as held:
        call = controller.ControllerGetNodeInfo.begin(node_id="i-worker-1")
        held.wait_for(1)
        driver.kill()
        with pytest.raises(grpc.RpcError):  # This starts the channel's backoff.
            probe(b"")
        driver.restart()

    with pytest.raises(CsiError, match="UNAVAILABLE"):
        call.result()
    assert probe(b"") == ready
    assert node.NodeGetInfo().node_id == cloud.GetInstance(id="i-worker-1").id
    assert controller.ControllerGetNodeInfo(node_id="i-worker-1").max_volumes_per_node == 23


def test_handle_from_before_a_restart_leaves_another_clients_fault_alone(mockdriver):
    lost = mockdriver.fail("Probe", code="INTERNAL", optional=True)
    mockdriver.restart()
    with ControlClient(mockdriver.endpoint) as other:
        newer = other.faults.add("Probe", code="INTERNAL", optional=True)

        lost.remove()

        assert (newer.name, newer.acted) == (lost.name, 0)
    with pytest.raises(EvidenceMissing):
        _ = lost.acted


def test_mark_before_a_restart_warns_only_if_the_verdict_is_in_doubt(mockdriver_factory, tmp_path):
    driver = mockdriver_factory(strict=True, serve_options=["--state", f"{tmp_path}/state"])
    with pytest.raises(CsiError):
        driver.csi.controller.DeleteVolume()
    rules, mark = driver.control.journal.VerifyRules().violations, driver.mark()
    driver.restart()
    driver.csi.identity.Probe()

    driver.calls("Probe", after=mark).wait()
    driver.calls("Probe", after=mark).expect(at_least=1)
    assert not driver.control.journal.VerifyRules(after=mark, ignore=list(rules)).warnings
    with pytest.raises(StrictModeError, match="restarted"):
        driver.control.warnings.check(driver.control.journal.VerifyRules(after=mark))


@pytest.mark.parametrize("crashes", [True, False])
def test_next_test_does_not_inherit_the_cloud_in_a_state_file(pool, tmp_path, crashes):
    options = {"serve_options": ["--state", f"{tmp_path}/state"]}
    driver = pool.lend(SOURCE, options)
    driver.cloud.AddDisk(id="left-over")
    if crashes:
        driver.kill()
    pool.give_back(driver)

    with pool.lend(SOURCE, {**options, "seed": 1}) as driver:
        assert driver.cloud.ListDisks(id="left-over").total == 0


@pytest.mark.parametrize("tests", [50, pytest.param(2_000, marks=pytest.mark.extended)])
def test_tests_leak_no_file_descriptor_or_thread(pool, tests):
    def usage_after(count):
        for _ in range(count):
            driver = pool.lend(SOURCE, {})
            driver.channel().unary_unary("/csi.v1.Identity/Probe").future(b"").result()
            driver.check_faults()
            pool.give_back(driver)
        paths = [f"/proc/{pid}/{kind}" for pid in ("self", driver.pid) for kind in ("fd", "task")]
        return sum(len(os.listdir(path)) for path in paths)  # noqa: PTH208

    before = usage_after(5)

    assert usage_after(tests) < before + 25  # gRPC's thread pools grow and shrink.
