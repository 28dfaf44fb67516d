"""Connected tests share a server. The `mockdriver` fixture stands for the deployed driver."""

import inspect
from concurrent.futures import ThreadPoolExecutor

import grpc
import pytest

from mockdriver.control.v1 import state_pb2
from mockdriver.endpoint import EndpointError
from mockdriver.testing import ControlError, CsiError, StrictModeError, connect
from tests.client.fake_control import fake_control

pytestmark = pytest.mark.usefixtures("forked_drivers")

NODE = "i-worker-1"
MOUNT = {"mount": {}, "access_mode": {"mode": "SINGLE_NODE_WRITER"}}


@pytest.fixture
def first(mockdriver):
    with connect(mockdriver.endpoint, strict=True) as driver:
        yield driver


@pytest.fixture
def second(mockdriver):
    with connect(mockdriver.socket, strict=True) as driver:
        yield driver


def resources(driver):
    node = driver.cloud.GetInstance(id=NODE)
    return {
        *node.network_interfaces,
        *((item.disk, NODE) for item in node.attachments),
        *(disk.id for disk in driver.cloud.ListDisks().disks),
        *(fault.name for fault in driver.control.faults.ListFaults().faults),
    }


def change_everything(driver):
    before = resources(driver)
    driver.cloud.remove_eni(NODE)
    assert len(before - resources(driver)) == 1
    driver.cloud.add_eni(NODE, 2)
    driver.cloud.AddNetworkInterface(instance=NODE, id="named")
    driver.cloud.AddDisk.begin(id="unattached").result()
    driver.cloud.attach(NODE, "as-published", published=True)
    driver.cloud.fill(NODE)
    driver.hold("Probe", optional=True)
    driver.fail("Probe", name="updated", code="INTERNAL")
    driver.control.faults.UpdateFault(
        fault={"name": "updated", "rpc": "Probe", "code": "ABORTED", "optional": True}
    )
    added = {"named", "unattached", ("as-published", NODE), ("vol-filler-1", NODE), "updated"}
    assert added <= resources(driver) - before


def test_remove_eni_takes_an_id_or_a_count(first):
    before = resources(first)
    oldest, *others = first.cloud.add_eni(NODE, 5)

    first.cloud.remove_eni(NODE, oldest)
    assert resources(first) == {*before, *others}
    first.cloud.remove_eni(NODE, 2)
    first.cloud.remove_eni(NODE, count=2)
    assert resources(first) == before


def test_closed_driver_changes_nothing(first):
    first.stop()

    with pytest.raises(ValueError, match=r"CreateFault .* has ended"):
        first.fail("Probe", code="INTERNAL")


def test_endpoint_with_another_scheme_names_the_valid_ones():
    with pytest.raises(EndpointError, match=r"unix://.*tcp://"):
        connect("http://127.0.0.1:9000")


@pytest.mark.mockdriver(serve_options=["--journal-size=1"])
@pytest.mark.parametrize(
    ("rpc", "fields"),
    [
        ("CreateSnapshot", {"name": "s", "source_volume_id": "x"}),
        (
            "CreateVolume",
            {
                "name": "c",
                "volume_capabilities": [MOUNT],
                "volume_content_source": {"volume": {"volume_id": "x"}},
            },
        ),
        (
            "ControllerPublishVolume",
            {"volume_id": "x", "node_id": NODE, "volume_capability": MOUNT},
        ),
    ],
)
def test_teardown_keeps_what_a_running_call_names(mockdriver, first, rpc, fields):
    first.cloud.attach(NODE, "x")
    with mockdriver.hold(rpc) as held:
        call = getattr(mockdriver.csi.controller, rpc).begin(**fields)
        held.wait_for(1)
        mockdriver.csi.identity.Probe()  # The journal drops the running call.

        notices = first._session.close().notices

        assert 'disk "x" is still in use, so it was not removed' in notices
        assert (("x", NODE) in resources(mockdriver)) == ("node_id" in fields)
    call.result()


def test_teardown_undoes_only_its_own_changes(mockdriver, first, second):
    second.cloud.add_eni(NODE)
    second.cloud.attach(NODE, "of-second")
    second.fail("Probe", code="INTERNAL", optional=True)
    before = resources(mockdriver)
    change_everything(first)

    first.stop()

    assert resources(mockdriver) == before


def test_teardown_keeps_a_resource_that_reuses_an_id(mockdriver, first, second):
    first.cloud.AddDisk(id="disk")
    first.fail("Probe", name="fault", code="INTERNAL", optional=True).remove()
    first.cloud.RemoveDisk(id="disk")
    second.cloud.AddDisk(id="disk")
    second.fail("Probe", name="fault", code="INTERNAL", optional=True)

    first.stop()

    assert {"disk", "fault"} <= resources(mockdriver)


def test_teardown_keeps_the_volumes_that_the_co_created_or_uses(mockdriver, first):
    controller = mockdriver.csi.controller
    created = controller.CreateVolume(name="pvc", volume_capabilities=[MOUNT]).volume.volume_id
    before, used = resources(mockdriver), ("static", "adopted", "declared")
    first.cloud.attach(NODE, created)
    first.cloud.AddDisk(id="static")
    first.cloud.attach(NODE, "adopted")
    first.cloud.attach(NODE, "declared", published=True)
    for id in used:
        controller.ControllerPublishVolume(volume_id=id, node_id=NODE, volume_capability=MOUNT)

    first.stop()

    assert resources(mockdriver) == {*before, *used, *((id, NODE) for id in used)}
    for id in used:
        controller.ControllerUnpublishVolume(volume_id=id, node_id=NODE)
    mockdriver.remove_leftovers()
    assert resources(mockdriver) == before


@pytest.mark.slow
@pytest.mark.parametrize("published", [True, False])
def test_teardown_keeps_an_attachment_that_the_test_restored(mockdriver_factory, published):
    server = mockdriver_factory(serve_options=["--state", "state.db"])
    server.cloud.attach(NODE, "earlier", published=published)
    before = resources(server)

    with connect(server.endpoint) as driver:
        driver.cloud.attach(NODE, "own")
        for id in ("earlier", "own"):
            driver.cloud.detach(NODE, id)
        server.restart()
        for id in ("earlier", "own"):
            driver.cloud.attach(NODE, id, published=published)

    assert resources(server) == before


def test_timeline_shows_the_teardown_of_another_test(mockdriver, first, second):
    first.cloud.add_eni(NODE, 2)
    first.stop()
    connect(mockdriver.endpoint).stop()

    timeline = str(second.timeline(node_id=NODE))

    assert timeline.count("CloseSession") == 1
    assert "undone=2" in timeline


def test_teardown_keeps_the_disk_of_a_call_that_it_releases(mockdriver, first):
    first.cloud.AddDisk(id="static")
    held = first.hold("ControllerPublishVolume")
    publish = mockdriver.csi.controller.ControllerPublishVolume
    call = publish.begin(volume_id="static", node_id=NODE, volume_capability=MOUNT)
    held.wait_for(1)

    first.stop()

    call.result()
    assert ("static", NODE) in resources(mockdriver)


@pytest.mark.parametrize(
    ("rpc", "fields"),
    [
        ("Reset", {}),
        ("LoadScenario", {"name": "kep-6011-example"}),
        ("RestoreSnapshot", {"name": "midway"}),
    ],
)
def test_teardown_removes_nothing_else_after_the_cloud_is_replaced(mockdriver, first, rpc, fields):
    before = resources(mockdriver)
    first.cloud.attach(NODE, "early")
    mockdriver.control.state.SaveSnapshot(name="midway")
    change_everything(first)
    getattr(mockdriver.control.state, rpc)(**fields)
    mockdriver.cloud.attach(NODE, "unattached")
    interfaces = mockdriver.cloud.add_eni(NODE, 3)

    first.stop()

    assert resources(mockdriver) == {*before, *interfaces, "unattached", ("unattached", NODE)}


def test_verdicts_cover_only_later_calls(mockdriver):
    mockdriver.csi.controller.CreateVolume(name="leaked", volume_capabilities=[MOUNT])
    with pytest.raises(CsiError):
        mockdriver.csi.controller.DeleteVolume()

    with connect(mockdriver.endpoint, strict=True) as driver:
        mockdriver.csi.identity.Probe()

        assert [call.rpc for call in driver.calls()] == ["Probe"]
        with driver.calls().watch(from_start=True) as calls:
            assert next(calls).rpc == "Probe"
        assert "leaked" not in str(driver.timeline())
        driver.verify_rules()
        driver.expect_no_leaks()
        assert driver.calls(after=-1).count == 3


@pytest.mark.parametrize(
    ("service", "rpc", "fields"),
    [
        ("state", "Reset", {"parts": ["journal"]}),
        ("state", "LoadScenario", {"name": "three-zones"}),
        ("state", "RestoreSnapshot", {"name": "any"}),
        ("state", "ClearMounts", {}),
        ("faults", "ClearFaults", {}),
        ("faults", "ReleaseBarrier", {}),
        ("faults", "CheckFaults", {"forget": True}),
        ("journal", "ClearCalls", {}),
    ],
)
def test_request_that_would_affect_other_tests_is_refused(first, service, rpc, fields):
    with pytest.raises(ControlError, match=f"SharedState: {rpc} would .*other tests"):
        getattr(getattr(first.control, service), rpc)(**fields)


@pytest.mark.parametrize("name", ["csi", "endpoint", "log", "kill", "restart", "channel"])
def test_member_that_needs_the_process_says_so(first, name):
    with pytest.raises(LookupError, match=f"`{name}` needs a driver that the test has started"):
        getattr(first, name)()


@pytest.mark.filterwarnings("ignore:.*deprecated")
def test_debugger_can_list_the_members(first):
    assert dict(inspect.getmembers(first))["control_endpoint"] in repr(first)
    assert not hasattr(first, "log")


def test_older_server_is_reported_with_its_version():
    with fake_control() as fake:
        fake.responses["GetServer"] = state_pb2.Server(version="0.5.0")
        fake.set_error("OpenSession", grpc.StatusCode.UNIMPLEMENTED, "unknown")

        with pytest.raises(ControlError, match=r"is mockdriver 0\.5\.0, which is too old"):
            connect(fake.path)


@pytest.mark.slow
def test_leftovers_are_removed_after_a_crash(mockdriver_factory):
    server = mockdriver_factory(serve_options=["--state", "state.db"])
    before = resources(server)
    change_everything(mockdriver_factory.connect(server.endpoint))
    server.kill()
    server.restart()

    mockdriver_factory.connect(server.endpoint).remove_leftovers()

    assert resources(server) == before


@pytest.mark.slow
@pytest.mark.parametrize("crashes", [True, False])
def test_requests_wait_for_a_server_that_restarts(mockdriver, first, crashes):
    with ThreadPoolExecutor() as pool:
        waiting = pool.submit(first.calls("Probe").wait, timeout_seconds=60)
        first.mark()
        if crashes:
            mockdriver.kill()
            adding = pool.submit(first.cloud.add_eni, NODE)
        mockdriver.restart()
        mockdriver.csi.identity.Probe()

        assert len(waiting.result()) == 1
        assert not crashes or adding.result()[0] in resources(mockdriver)


@pytest.mark.slow
def test_restart_that_reuses_sequence_numbers_hides_no_call(mockdriver):
    mockdriver.csi.identity.Probe()
    with connect(mockdriver.endpoint, strict=True) as driver:
        mockdriver._restarts = -1  # The next process starts at 1, like one without a fixture.
        mockdriver.restart()
        mockdriver.csi.identity.Probe()

        driver.calls("Probe").expect(at_least=1)
        with pytest.raises(StrictModeError, match="the server restarted") as raised:
            driver.calls("DeleteVolume").expect(never=True)
        assert "clear the journal" not in str(raised.value)
