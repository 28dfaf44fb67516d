"""Programs written for the Python client of the release at commit ae3c9b1 still work.

These tests also pass when they run against that release.
"""

import pytest

from mockdriver.client import CallsNotAsExpected

pytestmark = pytest.mark.filterwarnings("ignore:.* is deprecated; use:DeprecationWarning")


def test_earlier_client_instance_methods_still_work(mockdriver):
    cloud = mockdriver.cloud
    assert cloud.add_zone("z") in cloud.zones()
    assert cloud.add_instance_type("t", slots=4) == cloud.instance_type("t")
    assert cloud.change_instance_type("t", no_slots=True) in cloud.instance_types()
    assert len(cloud.add_instance("i", type="t", network_interfaces=2).network_interfaces) == 2
    assert cloud.change_instance("i", zone="z") == cloud.instance("i")
    assert [instance.id for instance in cloud.instances("i*", zone="z")] == ["i"]
    assert len(cloud.instance_page(page_size=1).instances) == 1
    assert cloud.add_network_interface("i", "eni").id == "eni"
    assert len(cloud.add_network_interfaces("i", 3)) == 3
    cloud.remove_network_interface("i", "eni")
    cloud.remove_network_interfaces("i", 4)
    assert len(cloud.network_interfaces("i")) == 1
    assert cloud.remove_instance("i") is None
    cloud.remove_instance_type("t")
    cloud.remove_zone("z")
    assert "z" not in cloud.summary().zones


def test_earlier_client_disk_methods_still_work(mockdriver):
    cloud, node = mockdriver.cloud, "i-worker-1"
    cloud.add_disk("d", size_gib=3, tags={"a": "1"})
    assert dict(cloud.change_disk("d", set_tags={"b": "2"}, remove_tags=["a"]).tags) == {"b": "2"}
    assert cloud.disks("d") == [cloud.disk("d")] == list(cloud.disk_page("d").disks)
    cloud.attach(node, "d", wait=True, wait_seconds=5)
    assert "d" in cloud.node_info(node).published_volume_ids
    assert "d" in mockdriver.csi.controller.ControllerGetNodeInfo(node_id=node).published_volume_ids
    assert cloud.change_attachment(node, "d", set_tags={"c": "3"}) == cloud.attachment(node, "d")
    assert cloud.set_transitions(detach="held") == cloud.transitions()
    cloud.detach(node, "d")
    assert cloud.release(disk="d") == 1
    assert cloud.attachments(disk="d") == []
    cloud.remove_disk("d")
    assert cloud.set_quota("attach", burst=1, per_second=2, delay="500ms") in cloud.apis()


def test_earlier_client_fault_methods_still_work(mockdriver):
    faults = mockdriver.control.faults
    assert faults.add(cloud_api="attach", name="f", error="Throttled").cloud_api == "attach"
    assert faults.update(name="f", rpc="Probe", hold="gate") == faults.get("f")
    assert not faults.disable("f").enabled
    assert [faults.enable("f")] == faults.list()
    assert faults.explain("Probe", {}).acts == "f"
    call = mockdriver.csi.identity.Probe.begin()
    assert [faults.wait_for_held("gate", 1, timeout_seconds=60)] == faults.barriers()
    assert not call.done()
    assert faults.release("gate") == 1
    assert call.result().ready.value
    faults.delete("f")
    assert faults.clear() == 0


def test_earlier_client_call_queries_still_work(mockdriver):
    calls = mockdriver.control.calls
    with calls.watch(rpc="Probe", timeout_seconds=60) as watch:
        mockdriver.csi.identity.Probe()
        assert next(watch).rpc == "Probe"
    [call] = calls.wait(1, rpc="Probe", timeout_seconds=60)
    assert calls.get(call.sequence).original == calls.record(limit=1).calls[0]
    assert [call.code for call in calls.list(rpc="Probe")] == ["OK"]
    assert calls.count(code="!OK") == 0
    assert calls.expect(rpc="Probe", exactly=1)
    with pytest.raises(CallsNotAsExpected):
        calls.expect(in_this_order=["Probe", {"rpc": "NodeGetInfo"}]).require()
    assert calls.clear() == 1


def test_earlier_client_state_and_clock_methods_still_work(mockdriver):
    state, clock = mockdriver.control.state, mockdriver.control.clock
    assert state.load(yaml=state.export("mine").yaml).name == state.scenario().name == "mine"
    assert [state.snapshot("s")] == state.snapshots()
    assert state.restore("s").name == "s"
    state.delete_snapshot("s")
    state.reset("cloud", "faults")
    state.restart_driver()
    assert state.server().scenario == "mine"
    assert clock.stop() == clock.reading()
    assert not clock.start().stopped
    assert (mockdriver.options, mockdriver.source.name) == ({}, "kep-6011-example")
