"""What a newcomer must be able to read off the dashboard, in a browser."""

import pytest
from playwright.sync_api import expect

from csi_spec import csi_pb2
from mockdriver.co.calling import call
from mockdriver.journal.explanations import EXPLANATIONS
from tests.dashboard.client import serve_dashboard
from tests.requests import call_ok, create, is_ready, publish

pytestmark = pytest.mark.browser

LAPTOP = {"width": 1366, "height": 850}
PHONE = {"width": 390, "height": 844}
SCENARIO = """
scenario: legible
cloud:
  instance_types: {t: {slots: 9}, g: {slots: 2, gpus: 1, local_disks: 1}}
  instances:
    - {id: i-a, type: t, zone: eu-1a, attached: 3}
    - {id: i-b, type: t, zone: eu-1a}
    - {id: i-full, type: g, zone: eu-1a}
  disks: [{id: vol-1, zone: eu-1a}]
"""


@pytest.fixture
def dashboard():
    with serve_dashboard(scenario=SCENARIO) as dashboard:
        yield dashboard


@pytest.fixture
def client(dashboard):
    with dashboard.server.connect() as client:
        yield client


def add_fault(dashboard, **fields):
    fault = {"rpc": "ControllerGetNodeInfo", "code": "UNAVAILABLE", **fields}
    assert dashboard.call("Faults/CreateFault", {"fault": fault}).status == 200


def look_up(client):
    request = csi_pb2.ControllerGetNodeInfoRequest(node_id="i-a")
    call(client.controller.ControllerGetNodeInfo, request)


def test_usage_bar_shows_the_share_of_slots_in_use(open_tab, dashboard):
    page = open_tab(dashboard).page

    expect(page.locator("#slot-usage")).to_have_text("5 of 20 slots in use")
    used, whole = (
        page.locator(part).bounding_box()["width"] for part in ("#slot-usage-bar", ".usage-bar")
    )
    assert used / whole == pytest.approx(0.25, abs=0.01)
    expect(page.locator("#usage li")).to_have_text(
        ["1 instance full", "2 instances less than 80% full"]
    )


def test_call_that_is_a_violation_and_an_error_is_counted_once(open_tab, dashboard, client):
    call(client.controller.CreateVolume, csi_pb2.CreateVolumeRequest(name="data"))
    for _ in range(3):
        call(client.controller.ControllerPublishVolume, publish("vol-1", "i-full"))
    tab = open_tab(dashboard)
    groups = tab.page.locator(".problem-group")

    expect(groups.locator("b")).to_have_text(
        ["exhausted-retry", "required-field", "RESOURCE_EXHAUSTED"]
    )
    expect(groups.nth(1)).to_contain_text(EXPLANATIONS["required-field"])
    expect(groups.nth(1)).to_contain_text("1 failed with INVALID_ARGUMENT")
    expect(groups.nth(2)).to_contain_text("2 of them counted above")
    expect(tab.page.locator("#problems-count")).to_have_text(
        "3 spec violations, 0 warnings, 1 error"
    )
    expect(tab.card("i-full").locator(".annotation")).to_have_text(["2 spec violations", "1 error"])


def test_rows_show_the_call_numbers_that_messages_cite(open_tab, dashboard, client):
    for _ in range(2):
        call(client.controller.ControllerPublishVolume, publish("vol-1", "i-full"))
    tab = open_tab(dashboard)
    rows = tab.page.locator("#call-list > li")

    expect(tab.details(rows.first)).to_contain_text("the request repeats call 1,")
    expect(rows.locator(".number")).to_have_text(["2", "1"])


@pytest.mark.extended
@pytest.mark.parametrize("faults", [2, 20])
def test_adding_a_fault_needs_no_scrolling_on_a_laptop(open_tab, dashboard, client, faults):
    for _ in range(faults):
        add_fault(dashboard)
    for _ in range(40):
        is_ready(client)
    page = open_tab(dashboard, viewport=LAPTOP).page
    expect(page.locator("#call-list > li")).to_have_count(40)

    expect(page.locator("#fault-list > li").nth(1)).to_be_in_viewport(ratio=0.99)
    expect(page.get_by_text("Add a fault")).to_be_in_viewport(ratio=0.99)
    page.get_by_text("Add a fault").click()
    expect(page.get_by_role("button", name="Add", exact=True)).to_be_in_viewport(ratio=0.99)


def test_call_names_its_fault_once(open_tab, dashboard, client):
    add_fault(dashboard)
    look_up(client)
    page = open_tab(dashboard).page

    page.locator("#call-list button").click()
    details = page.locator("#call-details")
    expect(details).to_contain_text("Request")
    assert details.inner_text().count("fault-1") == 1
    details.get_by_role("button", name="Close").click()
    page.locator("#open-timeline").click()
    event = page.locator("#timeline-events > li").filter(has_text="call 1")
    assert event.inner_text().count("fault-1") == 1


def test_switch_of_an_exhausted_fault_is_off(open_tab, dashboard, client):
    add_fault(dashboard, name="times", times=1)
    add_fault(dashboard, name="first", calls="first 2")
    add_fault(dashboard, name="range", calls="2-3")
    add_fault(dashboard, name="from", calls="from 1")
    for _ in range(4):
        look_up(client)
    page = open_tab(dashboard).page

    off = page.locator(".fault").filter(has=page.get_by_role("switch", checked=False))
    expect(off.locator("h3")).to_have_text(["times", "first"])
    expect(off.first).to_contain_text("exhausted: fired 1 of 1")
    expect(off.first.get_by_role("switch")).to_be_disabled()


@pytest.mark.extended
def test_card_labels_its_type_and_zone_and_each_kind_of_slot_has_a_color(open_tab, dashboard):
    tab = open_tab(dashboard)

    expect(tab.card("i-a").locator(".place")).to_have_text("type t · zone eu-1a")
    expect(tab.page.locator("#legend li:visible")).to_have_text(
        ["G GPU", "L local disk", "O out-of-band disk", "free"]
    )
    for scheme in ("light", "dark"):
        tab.page.emulate_media(color_scheme=scheme)
        colors = tab.page.locator("#legend .slot").evaluate_all(
            "slots => slots.map((slot) => getComputedStyle(slot).backgroundColor)"
        )
        assert len(set(colors)) == 7
    expect(tab.open("i-a").locator("#instance-facts")).to_contain_text("type t · zone eu-1a")


@pytest.mark.extended
def test_phone_shows_instances_before_filters_and_paging(open_tab, dashboard):
    page = open_tab(dashboard, viewport=PHONE).page
    cards = page.locator("li.card")
    expect(cards).to_have_count(3)

    above_cards = cards.first.bounding_box()["y"] - page.locator("#cloud").bounding_box()["y"]
    assert above_cards < PHONE["height"] / 4
    expect(page.get_by_role("button", name="Next")).to_be_hidden()
    page.get_by_role("button", name="Instance filters").click()
    page.get_by_label("Type").select_option("g")
    expect(cards).to_have_count(1)
    page.reload()
    expect(page.get_by_label("Type")).to_be_visible()  # An active filter does not start hidden.
    expect(page.locator("#calls-form")).to_be_hidden()


@pytest.mark.extended
def test_empty_cloud_says_how_to_add_an_instance(open_tab):
    with serve_dashboard(scenario="scenario: empty") as dashboard:
        page = open_tab(dashboard).page

        expect(page.locator("#no-instances")).to_contain_text("ctl call AddInstance")
        expect(page.locator("#slot-usage")).to_be_hidden()


def test_calls_and_timeline_show_the_flag_and_the_returned_limit(open_tab, dashboard, client):
    for flag in (False, True):
        call(client.node.NodeGetInfo, csi_pb2.NodeGetInfoRequest(controller_get_node_info=flag))
    look_up(client)
    dashboard.call("Cloud/ChangeInstanceType", {"name": "t", "no_slots": True})
    look_up(client)
    page = open_tab(dashboard).page

    expect(page.locator(".call .about")).to_have_text(
        ["i-a · no limit", "i-a · limit 9", "i-a · controller_get_node_info", "i-a · limit 6"]
    )
    page.locator("#open-timeline").click()
    page.locator("#timeline-node").fill("i-a")
    expect(page.locator(".event-text p").filter(has_text="NodeGetInfo")).to_have_text(
        [
            "NodeGetInfo on i-a -> OK max_volumes_per_node=6",
            "NodeGetInfo with controller_get_node_info on i-a -> OK",
        ]
    )


def test_held_call_says_so_and_has_its_age_on_the_servers_clock(open_tab, dashboard, client):
    dashboard.call("Clock/StopClock", {})
    add_fault(dashboard, rpc="ControllerPublishVolume", hold="attach")
    publishing = client.controller.ControllerPublishVolume.future(publish("vol-1", "i-a"))
    dashboard.call("Faults/WaitForHeld", {"barrier": "attach"})
    dashboard.call("Clock/AdvanceClock", {"by": "3600.5s"})
    page = open_tab(dashboard).page

    expect(page.locator(".call .code")).to_have_text("held")
    expect(page.locator(".call .took")).to_have_text("3600 s")
    page.locator("#open-timeline").click()
    expect(page.locator("#timeline-events")).to_contain_text("vol-1 on i-a -> held")
    publishing.cancel()


@pytest.mark.extended
def test_phone_does_not_break_the_rpc_name_of_a_fault(open_tab, dashboard):
    add_fault(dashboard, rpc="GroupControllerGetCapabilities")

    name = open_tab(dashboard, viewport=PHONE).page.locator(".fault .what span").first

    assert name.evaluate("element => element.getClientRects().length") == 1


def test_kubernetes_preset_tolerates_an_attachers_retries_in_every_view(
    open_tab, dashboard, client
):
    call(client.controller.DeleteVolume, csi_pb2.DeleteVolumeRequest())
    for _ in range(3):
        call(client.controller.ControllerPublishVolume, publish("vol-1", "i-full"))
    tab = open_tab(dashboard)
    page, violation = tab.page, "[data-kind=violation]"
    expect(page.locator(f"#call-list {violation}")).to_have_count(3)

    page.get_by_label("Preset").select_option("kubernetes")

    expect(page.locator(f"#call-list {violation}")).to_have_count(1)
    expect(tab.card("i-full").locator(".annotation")).to_have_text(["3 errors"])
    page.reload()
    expect(page.locator("#problems-count")).to_have_text("1 spec violation, 0 warnings, 3 errors")
    page.locator("#open-timeline").click()
    expect(page.locator(f"#timeline-events {violation}")).to_have_count(1)


NESTED_SCROLLBARS = """() => {
    const scrolling = [...document.querySelectorAll("*")].filter((element) =>
        element.scrollHeight > element.clientHeight
        && (!element.parentElement || getComputedStyle(element).overflowY === "auto"));
    return scrolling
        .filter((inner) => scrolling.some((outer) => outer !== inner && outer.contains(inner)))
        .map((element) => element.className);
}"""


@pytest.mark.extended
def test_twenty_calls_fit_beside_the_details_without_nested_scrollbars(open_tab, dashboard, client):
    for _ in range(8):
        add_fault(dashboard, hold="lookup")
    context = {f"key-{number}": "value" for number in range(80)}
    request = publish("vol-1", "i-full", volume_context=context)
    for _ in range(40):
        call(client.controller.ControllerPublishVolume, request)
    tab = open_tab(dashboard, viewport={"width": 1440, "height": 900})
    page, rows = tab.page, tab.page.locator("#call-list > li")
    expect(page.locator(".fault")).to_have_count(8)

    details = tab.details(rows.first)

    expect(details).to_contain_text("key-79")
    for row in (rows.first, rows.nth(19)):
        expect(row).to_be_in_viewport(ratio=0.99)
    assert page.evaluate(NESTED_SCROLLBARS) == []
    page.keyboard.press("ArrowDown")
    expect(details.locator("h2")).to_have_text("Call 39: ControllerPublishVolume")
    page.keyboard.press("Escape")
    expect(details).to_be_hidden()
    expect(rows.nth(1).get_by_role("button")).to_be_focused()


@pytest.mark.extended
def test_long_list_of_problems_starts_folded(open_tab, dashboard, client):
    # The only RESOURCE_EXHAUSTED is not among the latest errors, and is also a violation.
    add_fault(dashboard, rpc="ControllerPublishVolume", code="INVALID_ARGUMENT", times=1)
    for _ in range(2):
        call(client.controller.ControllerPublishVolume, publish("vol-1", "i-full"))
    for code in ("ABORTED", "UNKNOWN"):
        add_fault(dashboard, code=code, times=1)
        look_up(client)
    page = open_tab(dashboard).page
    names = page.locator(".problem-group:visible b")
    expect(names).to_have_text(["unchanged-retry", "UNKNOWN", "RESOURCE_EXHAUSTED"])

    page.get_by_role("button", name="Show all problems in full (2 more groups)").click()

    expect(names).to_have_count(5)
    expect(page.locator("#problems-more")).to_have_text("Show less")


def test_open_details_get_the_response_when_the_call_ends(open_tab, dashboard, client):
    add_fault(dashboard, rpc="Probe", code="", hold="probe")
    probing = client.identity.Probe.future(csi_pb2.ProbeRequest())
    tab = open_tab(dashboard)
    details = tab.details(tab.page.locator(".call"))
    expect(details.locator("#call-status")).to_have_text("held")

    tab.page.get_by_role("button", name="Release barrier probe").click()

    probing.result()
    expect(details.locator("h3")).to_have_text(["Request", "Response"])


def test_leaked_volume_is_listed_first_and_gcp_ids_are_short(open_tab):
    scenario = "{scenario: gke, cloud: {provider: gcp, instances: [{attached: 5}]}}"
    node = "projects/mock/zones/us-central1-a/instances/node-1"
    with serve_dashboard(scenario=scenario) as dashboard, dashboard.server.connect() as client:
        used, leaked = (
            call_ok(client.controller.CreateVolume, create(name)).volume.volume_id
            for name in ("<b>used</b>", "pvc-0b5e1f3c-7a41-4c0e-9d52-6f1e8a2b9c77")
        )
        call_ok(client.controller.ControllerPublishVolume, publish(used, node))
        tab = open_tab(dashboard)
        page, rows = tab.page, tab.page.locator("#volume-list tr")
        short_used, short_leaked = (id.rpartition("/")[2] for id in (used, leaked))

        expect(page.locator("#volumes-count")).to_have_text("3 of 8 volumes, 1 unattached")
        expect(rows.first.locator("td")).to_have_text(
            [short_leaked, "pvc-0b5e1f3c-7a…8a2b9c77", "unattached"]
        )
        expect(rows.nth(1).locator("td")).to_have_text([short_used, "<b>used</b>", "node-1"])
        expect(page.locator(".call .about").first).to_have_text(f"node-1 · {short_used}")
        expect(tab.card("node-1")).to_have_attribute("title", node)
        page.get_by_role("button", name="Show more").click()
        expect(rows).to_have_count(8)
        page.get_by_label("Search volumes").fill("PVC-0B")
        expect(rows).to_have_count(1)
        rows.get_by_role("button").click()
        expect(page.locator("#timeline-title")).to_contain_text(leaked)


def test_omitted_volume_list_is_not_shown_as_a_node_without_disks(open_tab, dashboard):
    dashboard.call("State/LoadScenario", {"name": "no-published-volumes"})
    tab = open_tab(dashboard)

    expect(tab.card("i-worker-1").locator(".info > span")).to_have_text(
        ["Effective limit 21", "21 reported, no volumes listed"]
    )
    expect(tab.open("i-worker-1").locator("#node-info")).to_contain_text("omitted, because")
