"""A CO is not blamed for what it could not know, or for believing a response."""

import pytest

from tests.checks.replays import NOTHING, TIMEOUT, fail, new_volume, succeed
from tests.driver.model_orchestrator import SETUP, TEARDOWN, ZONE_KEY, Client, Volume, sized
from tests.driver.small_driver import GIB, assert_ok

CLOUD = {
    "instance_types": {"small": {"slots": 2}},
    "instances": [
        {"id": "n1", "zone": "a", "type": "small"},
        {"id": "n2", "zone": "a"},
        {"id": "used", "zone": "a", "type": "small", "published": ["old"]},
    ],
    "disks": [{"id": "static", "zone": "a"}],
}


@pytest.fixture
def co(tmp_path):
    return Client(tmp_path, cloud=CLOUD)


def look_up(co, node="n1"):
    return assert_ok(co.send("ControllerGetNodeInfo", node_id=node))


def over_limit(co, **fields):
    return "over-limit" in co.findings(enable=["all"], **fields)[1]


LISTINGS = {
    "lookup": lambda co, volume: look_up(co),
    "volume": lambda co, volume: co.send("ControllerGetVolume", volume_id=volume.id),
    "all volumes": lambda co, volume: co.send("ListVolumes"),
}
OTHER_LISTINGS = {
    "other node": lambda co, volume: look_up(co, "n2"),
    "other volume": lambda co, volume: co.send("ControllerGetVolume", volume_id="static"),
    "other page": lambda co, volume: co.send("ListVolumes", max_entries=1),
}


@pytest.mark.parametrize("name", LISTINGS | OTHER_LISTINGS)
def test_listing_settles_only_the_attachments_that_it_covers(co, name):
    volume = new_volume(co, SETUP[0])
    fail(co, volume, TEARDOWN[0], code="DEADLINE_EXCEEDED")
    (LISTINGS | OTHER_LISTINGS)[name](co, volume)
    succeed(co, volume, SETUP[1])

    assert co.findings() == (NOTHING if name in LISTINGS else ({"setup-order"}, set()))


def test_co_may_believe_a_lookup_that_hides_its_volume(co):
    volume = new_volume(co, SETUP[0])
    co.inject("ControllerGetNodeInfo", reply={"published_volumes": []})
    look_up(co)
    co.send("DeleteVolume", volume_id=volume.id)

    assert co.findings() == NOTHING


@pytest.mark.parametrize("is_listed", [False, True])
def test_out_of_band_attachment_counts_once_a_lookup_lists_it(co, is_listed):
    co.control("Attach", instance="n2", disk="static")
    look_up(co, "n2" if is_listed else "n1")
    co.send("CreateSnapshot", name="s", source_volume_id="static")

    assert co.findings() == (({"foreign-volume"}, set()) if is_listed else NOTHING)


def test_co_may_use_the_id_that_a_node_reported(co):
    co.inject("NodeGetInfo", reply={"node_id": "n2"})
    co.send("NodeGetInfo", "n1")
    volume = new_volume(co)
    assert_ok(co.step(SETUP[0], volume, node_id="n2"))

    assert co.step(SETUP[1], volume).code == "FAILED_PRECONDITION"
    assert co.findings() == NOTHING


@pytest.mark.parametrize(
    ("rpc", "skipped", "fields"),
    [
        ("ControllerGetCapabilities", SETUP[0], {}),
        ("GetPluginCapabilities", SETUP[0], {}),
        ("NodeGetCapabilities", SETUP[1], {"staging_target_path": ""}),
    ],
)
@pytest.mark.parametrize("is_hidden", [False, True])
def test_co_may_skip_a_step_whose_capability_a_response_hid(co, rpc, skipped, fields, is_hidden):
    co.inject(rpc, **({"reply": {"capabilities": []}} if is_hidden else {"delay": "1s"}))
    co.send(rpc, "n1")
    volume = new_volume(co, *SETUP[: SETUP.index(skipped)])
    co.step(SETUP[SETUP.index(skipped) + 1], volume, **fields)

    assert (co.findings() == NOTHING) == is_hidden


def test_co_may_believe_the_topology_in_a_listing(co):
    co.control("AddInstance", id="far", zone="b")
    topology = [{"segments": {ZONE_KEY: "b"}}]
    co.inject("ControllerGetVolume", reply={"volume.accessible_topology": topology})
    co.send("ControllerGetVolume", volume_id="static")
    co.step(SETUP[0], Volume("static", node="far"))

    assert co.findings() == NOTHING


def test_co_may_repeat_an_invalid_topology_of_the_plugin(co):
    co.control("AddZone", name="not a valid value")
    assert_ok(co.provision(zone="not a valid value"))

    assert co.findings() == NOTHING


@pytest.mark.parametrize("node_id", ["", "n1", "n2", "never"])
def test_unpublish_warns_only_for_a_node_that_never_existed(co, node_id):
    co.control("RemoveInstance", id="n2")
    co.step(TEARDOWN[0], new_volume(co, SETUP[0]), node_id=node_id)

    assert co.findings() == (set(), {"unknown-node"} if node_id == "never" else set())


@pytest.mark.parametrize("learns", ["never", "by lookup", "by naming it"])
def test_published_volume_of_a_scenario_counts_once_the_co_knows_it(co, learns):
    co.send("NodeGetInfo", "used")
    if learns == "by lookup":
        look_up(co, "used")
    elif learns == "by naming it":
        succeed(co, Volume("old", node="used"), SETUP[0])
    for _ in range(2):
        co.step(SETUP[0], co.volume_of(co.provision(), "used"))

    assert over_limit(co) == (learns != "never")


def test_co_that_cannot_know_a_volume_may_retry_when_its_own_count_allows(co):
    succeed(co, co.volume_of(co.provision(), "used"), SETUP[0])
    volume = co.volume_of(co.provision(), "used")
    for _ in range(2):
        assert co.step(SETUP[0], volume).code == "RESOURCE_EXHAUSTED"
        co.send("NodeGetInfo", "used")

    assert co.findings() == NOTHING


@pytest.mark.parametrize(
    ("rpc", "fault"),
    [(TEARDOWN[0], TIMEOUT), (TEARDOWN[0], {"code": "UNAVAILABLE"}), (SETUP[0], TIMEOUT)],
)
@pytest.mark.parametrize("is_unpublished", [False, True])
def test_volume_uses_its_slot_until_its_unpublish_succeeds(co, rpc, fault, is_unpublished):
    co.send("NodeGetInfo", "n1")
    new_volume(co, SETUP[0])
    volume = new_volume(co, *SETUP[: rpc in TEARDOWN])
    fail(co, volume, rpc, **fault)
    if is_unpublished:
        succeed(co, volume, TEARDOWN[0])
    co.step(SETUP[0], new_volume(co))

    assert over_limit(co) != is_unpublished
    assert not over_limit(co, preset="kubernetes")


@pytest.mark.parametrize(
    ("zone", "expected"), [("a", NOTHING), ("b", ({"exhausted-retry"}, set()))]
)
def test_deleting_a_volume_excuses_a_retry_only_in_its_zone(tmp_path, zone, expected):
    co = Client(tmp_path, cloud={"zones": ["a", "b"], "capacity_gib": 10})
    other = co.volume_of(co.provision(zone=zone))
    for _ in range(2):
        assert co.provision("large", capacity_range=sized(11 * GIB)).code == "RESOURCE_EXHAUSTED"
        co.send("DeleteVolume", volume_id=other.id)

    assert co.findings() == expected
