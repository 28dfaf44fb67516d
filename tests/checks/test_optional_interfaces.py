"""The optional checks can be enabled from the fixtures and stories, and work with node agents."""

import pytest

from csi_spec import csi_pb2
from mockdriver.play.player import play
from mockdriver.story.load import loads
from mockdriver.testing import CsiError, start
from tests.agent.conftest import cluster  # noqa: F401 - a fixture
from tests.waiting import wait_until

STORY = """
scenario: s
cloud:
  instance_types: {one-slot: {slots: 1}}
  instances: [{id: i-1, type: one-slot}]
faults: [{rpc: ControllerGetNodeInfo, code: UNAVAILABLE, times: 10}]
story:
  - register: {node: i-1}
  - publish: {node: i-1, count: 1}
  - verify_rules: {enable: [all]}
  - publish: {node: i-1, count: 1}
    expect: {code: RESOURCE_EXHAUSTED}
  - verify_rules:
  - verify_rules: {enable: [all]}
"""


def test_story_warns_about_the_limit_but_not_about_backoff_in_virtual_time():
    *earlier, last = play(loads(STORY))

    assert [(step.passed, list(step.warnings)) for step in earlier] == [(True, [])] * 5
    [warning] = last.warnings
    assert "over-limit" in str(warning)


@pytest.mark.usefixtures("forked_drivers")
def test_strict_fixture_fails_only_on_enabled_checks_and_drops_an_overlap_with_a_canceled_call():
    with start(strict=True) as driver:
        delete = driver.csi.controller.DeleteVolume
        with driver.hold("DeleteVolume") as barrier:
            first = delete.begin(volume_id="v")
            barrier.wait_for(1)
            with pytest.raises(CsiError, match="ABORTED"):
                delete(volume_id="v")
            driver.verify_rules()
            with pytest.raises(AssertionError, match="concurrent-calls"):
                driver.verify_rules(enable="all")

            first.cancel()
            wait_until(lambda: not driver.calls(code="RUNNING").count, "the call has ended")
            driver.verify_rules(enable=["all"])


def test_agent_relays_a_missing_deadline_and_its_targets_are_not_checked(cluster):  # noqa: F811
    def warnings():
        return dict(cluster.control.journal.VerifyRules(enable=["all"]).reported_warnings)

    cluster.start()
    node = cluster.agent("node-a")
    node.mount(cluster.create()).rmdir()
    assert warnings() == {}

    node.csi.node.NodeGetInfo(csi_pb2.NodeGetInfoRequest())
    assert warnings() == {"no-deadline": 1}
