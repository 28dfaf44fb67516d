"""The KEP's worked example, whose volumes the real csi-attacher publishes again."""

import pytest

from mockdriver.scenario import shipped


@pytest.mark.parametrize("name", ["kep-6011-example", "no-published-volumes"])
def test_attacher_takes_over_the_published_volumes(set_up, environment, namespace, name):
    kep = set_up(environment, scenario=(shipped.directory() / f"{name}.yaml").read_text())
    kep.enable_refresh(seconds=10)
    kep.start_sidecars()
    node = kep.node("i-worker-1")
    disks = [f"i-worker-1-published-{number}" for number in range(1, 9)]

    for disk in disks:
        namespace.attach(disk, node.name)
    for disk in disks:
        namespace.wait_for_attachment(disk)

    node.wait_for_count(kep.name, 21)
    publishes = kep.driver.control.calls("ControllerPublishVolume", code="OK")
    assert {call.request["volume_id"] for call in publishes} == set(disks)
