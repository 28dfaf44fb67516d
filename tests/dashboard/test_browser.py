"""The dashboard's UI, tested in a browser."""

from __future__ import annotations

import re
import socket
from collections.abc import Iterator
from contextlib import closing
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer

import pytest
from playwright.sync_api import Browser, Route, expect

from csi_spec import csi_pb2
from mockdriver.co.calling import call
from mockdriver.runtime import WallRuntime
from tests.dashboard.client import serve_dashboard
from tests.dashboard.conftest import OpenTab, Tab
from tests.requests import begin_publish, call_ok, is_ready, publish, published_ids, volume_ids_in
from tests.waiting import wait_until

pytestmark = pytest.mark.browser

LARGE = """
scenario: large
cloud:
  instance_types: {m: {slots: 28}, c: {slots: 16}}
  instances:
    - {count: 3000, id: "m-{n}", type: m, zone: region-1a, attached: 2}
    - {count: 2000, id: "c-{n}", type: c, zone: region-1b, published: 1}
"""

EDGE_CASES = """
scenario: edge-cases
cloud:
  instance_types:
    dedicated: {slots: 8, boot_disk_uses_slot: false}
    shared: {slots: 3, network_interfaces_share_slots: true}
    many: {slots: 1000}
  instances:
    - {id: i-dedicated, type: dedicated, boot_disk: b, network_interfaces: 2}
    - {id: i-over, type: shared, network_interfaces: 5}
    - {id: i-many, type: many, attached: 3, published: 100}
    - {id: i-unlimited, attached: 1}
    - {id: "<img src=x onerror=alert(1)>", type: dedicated}
"""


def test_instance_cards_show_slot_usage(tab: Tab) -> None:
    expect(tab.slots("i-1")).to_have_attribute(
        "aria-label", "4 slots: 1 boot disk, 1 network interface, 1 CSI volume, 1 free"
    )
    expect(tab.slots("i-2")).to_have_attribute(
        "aria-label", "4 slots: 1 network interface, 1 out-of-band disk, 2 free"
    )
    expect(tab.card("i-1").locator(".slot")).to_have_text(["B", "N", "C", ""])
    expect(tab.card("i-1").locator(".used")).to_have_text("3 / 4")
    expect(tab.page.locator("#range")).to_have_text("2 instances")
    expect(tab.page.locator("#facts")).to_contain_text("instances2")


def test_node_info_panel_matches_the_driver_response(tab: Tab) -> None:
    # ControllerGetNodeInfo reports a limit of 3 and lists the boot disk, which is a non-CSI
    # attachment. The card shows "Effective limit 2", directly followed by "3 reported".
    expect(tab.card("i-1").locator(".info")).to_have_text(
        "Effective limit 23 reported \N{MINUS SIGN} 1 non-CSI attachment"
    )

    info = tab.open("i-1").locator("#node-info")

    with tab.dashboard.server.connect() as client:
        request = csi_pb2.ControllerGetNodeInfoRequest(node_id="i-1")
        response = call_ok(client.controller.ControllerGetNodeInfo, request)
    expect(info).to_contain_text(f"max_volumes_per_node{response.max_volumes_per_node}")
    for id in volume_ids_in(response):
        expect(info.get_by_text(id, exact=True)).to_be_visible()
    for key, value in response.accessible_topology.segments.items():
        expect(info).to_contain_text(f"{key}: {value}")


@pytest.mark.extended
def test_instances_with_unusual_slot_limits_or_html_in_ids_are_rendered(open_tab: OpenTab) -> None:
    with serve_dashboard(scenario=EDGE_CASES) as dashboard:
        tab = open_tab(dashboard)

        expect(tab.slots("i-dedicated")).to_have_attribute("aria-label", "8 slots: 8 free")
        expect(tab.card("i-dedicated")).to_contain_text("Not using a slot: b, 2 interfaces")
        expect(tab.slots("i-over")).to_have_attribute(
            "aria-label", "3 slots: 5 network interfaces, 2 over the limit"
        )
        expect(tab.card("i-over").locator(".slot.over")).to_have_count(2)
        expect(tab.slots("i-unlimited")).to_have_attribute(
            "aria-label", "No slot limit: 1 out-of-band disk"
        )
        expect(tab.card("i-unlimited")).to_contain_text("Effective limit none")
        expect(tab.slots("i-many")).to_have_attribute(
            "aria-label", "1,000 slots: 100 CSI volumes, 3 out-of-band disks, 897 free"
        )
        expect(tab.card("i-many").locator(".part")).to_have_count(2)
        # Markup in an ID is rendered as text.
        expect(tab.page.get_by_text("<img src=x onerror=alert(1)>")).to_be_visible()


@pytest.mark.extended
def test_publish_progress_is_shown_live(tab: Tab) -> None:
    tab.dashboard.call("Cloud/SetTransitions", {"attach": "held"})
    with tab.dashboard.server.connect() as client:
        publishing = begin_publish(client, "vol-free", "i-1")

        row = tab.page.locator("#call-list > li").filter(has_text="ControllerPublishVolume")
        expect(row.locator(".code")).to_have_text("in flight")
        expect(row.locator(".about")).to_have_text("i-1 · vol-free")
        expect(tab.slots("i-1")).to_have_attribute("aria-label", re.compile("0 free, 1 in trans"))
        expect(tab.card("i-1").locator(".slot.attaching")).to_have_attribute(
            "title", "vol-free: CSI volume, attaching, held until released"
        )
        expect(tab.card("i-1").locator(".used")).to_have_attribute("data-level", "full")

        dialog = tab.open("i-1")
        dialog.get_by_role("button", name="Release vol-free").click()

        publishing.result()
        expect(row.locator(".code")).to_have_text("OK")
        expect(row.locator(".took")).to_have_text(re.compile(r"^[\d.]+ m?s$"))
        expect(tab.card("i-1").locator(".slot.csi:not(.attaching)")).to_have_count(2)


@pytest.mark.extended
def test_failed_call_shows_its_request_and_error(tab: Tab) -> None:
    request = publish("vol-none", "i-1", secrets={"password": "very-secret"})
    with tab.dashboard.server.connect() as client:
        call(client.controller.ControllerPublishVolume, request)

    row = tab.page.locator("#call-list > li").filter(has_text="ControllerPublishVolume")
    expect(row.locator(".code")).to_have_text("NOT_FOUND")
    details = tab.details(row)
    expect(details).to_contain_text('"password": "***stripped***"')
    assert "very-secret" not in tab.page.content()
    expect(details).to_contain_text('"volume_id": "vol-none"')
    expect(details).to_contain_text("disk 'vol-none' does not exist")
    expect(details).to_contain_text(re.compile(r"attach vol-none, i-1 .* ms DiskNotFound"))


@pytest.mark.extended
def test_calls_can_be_filtered_paused_and_cleared(tab: Tab) -> None:
    rows = tab.page.locator("#call-list > li")
    with tab.dashboard.server.connect() as client:
        for node_id in ("i-1", "none"):
            request = csi_pb2.ControllerGetNodeInfoRequest(node_id=node_id)
            call(client.controller.ControllerGetNodeInfo, request)
        assert is_ready(client)
        expect(rows).to_have_count(3)

        tab.page.get_by_label("hide Probe").check()
        expect(rows).to_have_count(2)
        tab.page.locator("#calls-code").select_option("errors")
        expect(rows).to_have_count(1)
        expect(rows).to_contain_text("NOT_FOUND")
        tab.page.locator("#calls-code").select_option("")
        tab.page.locator("#calls-rpc").fill("createvol")
        expect(tab.page.locator("#no-calls")).to_have_text("No calls match the filter.")
        tab.page.locator("#calls-rpc").fill("")
        expect(rows).to_have_count(2)

        tab.page.get_by_role("button", name="Pause").click()
        published_ids(client, "i-1")
        expect(tab.page.locator("#calls-count")).to_have_text("3 calls, paused")
        expect(rows).to_have_count(2)
        tab.page.get_by_role("button", name="Pause").click()
        expect(rows).to_have_count(3)

    tab.page.locator("#clear-calls").click()
    expect(rows).to_have_count(0)
    assert tab.dashboard.call("Journal/CountCalls").json["count"] == "0"


@pytest.mark.extended
def test_calls_made_before_page_load_are_listed(open_tab: OpenTab) -> None:
    with serve_dashboard() as dashboard, dashboard.server.connect() as client:
        published_ids(client, "i-1")

        tab = open_tab(dashboard)

        expect(tab.page.locator("#call-list .rpc")).to_have_text(["ControllerGetNodeInfo"])


def test_instance_dialog_attaches_and_detaches_a_disk(tab: Tab) -> None:
    dialog = tab.open("i-1")
    dialog.get_by_role("textbox", name="Disk").fill("vol-new")
    dialog.get_by_role("button", name="Attach", exact=True).click()

    expect(dialog.get_by_role("status")).to_have_text("vol-new: attached.")
    expect(tab.card("i-1").locator(".slot.out-of-band")).to_have_count(1)
    with tab.dashboard.server.connect() as client:
        assert "vol-new" in published_ids(client, "i-1")

        dialog.get_by_role("button", name="Detach vol-new").click()

        expect(dialog.get_by_role("status")).to_have_text("vol-new: detached.")
        expect(dialog.get_by_role("button", name="Detach vol-new")).to_have_count(0)
        assert "vol-new" not in published_ids(client, "i-1")


@pytest.mark.extended
def test_attach_error_is_shown_and_can_be_forced(tab: Tab) -> None:
    dialog = tab.open("i-1")
    for disk in ("vol-4", "vol-5"):
        dialog.get_by_role("textbox", name="Disk").fill(disk)
        dialog.get_by_role("button", name="Attach", exact=True).click()
    expect(dialog.get_by_role("alert")).to_have_text(
        "SlotsExhausted: instance 'i-1' has no free slot (4 of 4 in use)"
    )

    dialog.get_by_label("force").check()
    dialog.get_by_role("button", name="Attach", exact=True).click()

    expect(dialog.get_by_role("status")).to_have_text("vol-5: attached.")
    expect(tab.card("i-1").locator(".used")).to_have_attribute("data-level", "over")


@pytest.mark.extended
def test_instance_dialog_adds_and_removes_network_interfaces(tab: Tab) -> None:
    dialog = tab.open("i-2")
    dialog.get_by_role("button", name="Add an interface").click()

    expect(tab.card("i-2").locator(".slot.interface")).to_have_count(2)
    expect(dialog.locator("#node-info")).to_contain_text("max_volumes_per_node2")

    dialog.get_by_role("button", name="Remove i-2-eni-1").click()
    expect(dialog.get_by_role("button", name="Remove i-2-eni-1")).to_have_count(0)
    dialog.get_by_role("button", name="Remove the newest").click()
    expect(tab.card("i-2").locator(".slot.interface")).to_have_count(0)


@pytest.mark.extended
def test_faults_show_counters_and_can_be_toggled(tab: Tab) -> None:
    fault = tab.page.locator("#fault-list > li").filter(has_text="flaky")
    switch = tab.page.get_by_role("switch", name="Fault flaky")
    expect(switch).to_be_checked()
    expect(fault).to_contain_text("ControllerGetNodeInfo, on i-2")
    expect(fault).to_contain_text("returns UNAVAILABLE")
    expect(fault).to_contain_text("fired 0 of 2, matched 0")
    with tab.dashboard.server.connect() as client:
        request = csi_pb2.ControllerGetNodeInfoRequest(node_id="i-2")
        assert call(client.controller.ControllerGetNodeInfo, request).code == "UNAVAILABLE"
        expect(fault).to_contain_text("fired 1 of 2, matched 1")
        expect(tab.page.locator("#call-list").get_by_title("fault: flaky")).to_have_text("F")

        switch.click()

        expect(switch).not_to_be_checked()
        assert call(client.controller.ControllerGetNodeInfo, request).code == "OK"
        switch.press("Enter")
        expect(switch).to_be_checked()
        assert call(client.controller.ControllerGetNodeInfo, request).code == "UNAVAILABLE"


def test_held_calls_are_shown_and_can_be_released(tab: Tab) -> None:
    barrier = tab.page.locator("#barriers > li")
    expect(barrier).to_have_text("barrier lookup holds 0 calls")
    switch = tab.page.get_by_role("switch", name="Fault gate")
    switch.click()
    expect(switch).to_be_checked()
    with tab.dashboard.server.connect() as client:
        request = csi_pb2.ControllerGetNodeInfoRequest(node_id="i-1")
        held = client.controller.ControllerGetNodeInfo.future(request)
        expect(barrier).to_contain_text("holds 1 call")

        tab.page.get_by_role("button", name="Release barrier lookup").click()

        assert held.result().max_volumes_per_node == 3
        expect(barrier).to_have_text("barrier lookup holds 0 calls")


def test_faults_can_be_added_and_removed(tab: Tab) -> None:
    tab.page.get_by_text("Add a fault").click()
    form = tab.page.locator("#fault-form")
    form.get_by_label("RPC").fill("DeleteVolume")
    form.get_by_role("button", name="Add").click()
    expect(form.get_by_role("alert")).to_contain_text("InvalidInput: ")

    form.get_by_label("Code").select_option("INTERNAL")
    form.get_by_label("Times").fill("3")
    form.get_by_role("button", name="Add").click()

    fault = tab.page.locator("#fault-list > li").filter(has_text="DeleteVolume")
    expect(fault).to_contain_text("fired 0 of 3")
    fault.get_by_role("button", name=re.compile("Remove fault")).click()
    expect(fault).to_have_count(0)


def test_reset_and_scenario_load_replace_the_state(tab: Tab) -> None:
    tab.dashboard.call("Cloud/Attach", {"instance": "i-2", "disk": "vol-free"})
    tab.dashboard.call("Faults/ClearFaults")
    expect(tab.card("i-2").locator(".slot.out-of-band")).to_have_count(2)
    expect(tab.page.locator("#fault-list > li")).to_have_count(0)
    tab.page.once("dialog", lambda dialog: dialog.dismiss())
    tab.page.get_by_role("button", name="Reset").click()
    expect(tab.page.locator("#fault-list > li")).to_have_count(0)

    tab.page.once("dialog", lambda dialog: dialog.accept())
    tab.page.get_by_role("button", name="Reset").click()

    expect(tab.card("i-2").locator(".slot.out-of-band")).to_have_count(1)
    expect(tab.page.locator("#fault-list > li")).to_have_count(2)
    expect(tab.page.locator("#call-list > li")).to_have_count(0)

    tab.page.once("dialog", lambda dialog: dialog.accept())
    tab.page.get_by_label("Load another scenario").select_option("three-zones")
    expect(tab.card("i-c")).to_be_visible()
    expect(tab.card("i-1")).to_have_count(0)
    expect(tab.page.locator("#facts")).to_contain_text("scenariothree-zones")


@pytest.mark.extended
def test_large_cloud_can_be_searched_and_paginated(open_tab: OpenTab) -> None:
    with serve_dashboard(scenario=LARGE) as dashboard:
        tab = open_tab(dashboard)
        page, cards, range_label = tab.page, tab.page.locator("li.card"), tab.page.locator("#range")
        expect(range_label).to_have_text("1 to 24 of 5,000 instances")
        expect(cards).to_have_count(24)

        page.get_by_role("button", name="Next").click()
        expect(range_label).to_have_text("25 to 48 of 5,000 instances")
        expect(cards.first.get_by_role("button")).to_have_text("m-25")
        page.get_by_role("button", name="Next").click()
        page.get_by_role("button", name="Previous").click()
        expect(range_label).to_have_text("25 to 48 of 5,000 instances")
        page.get_by_role("button", name="First").click()
        expect(range_label).to_have_text("1 to 24 of 5,000 instances")
        expect(page.get_by_role("button", name="Previous")).to_have_attribute(
            "aria-disabled", "true"
        )

        page.get_by_role("button", name="Instance filters").click()
        page.get_by_role("searchbox", name="Find").fill("c-1999")
        expect(range_label).to_have_text("1 instance")
        expect(tab.slots("c-1999")).to_have_attribute(
            "aria-label", "16 slots: 1 CSI volume, 15 free"
        )
        page.get_by_role("searchbox", name="Find").fill("m-200?")
        expect(range_label).to_have_text("10 instances")
        page.get_by_role("searchbox", name="Find").fill("nothing-like-that")
        expect(range_label).to_have_text("0 instances")
        expect(page.locator("#no-instances")).to_have_text("No matching instances.")

        page.get_by_role("searchbox", name="Find").fill("")
        page.get_by_label("Per page").select_option("96")
        expect(cards).to_have_count(96)
        page.get_by_label("Type").select_option("c")
        expect(range_label).to_have_text("1 to 96 of 2,000 instances")
        page.get_by_label("Type").select_option("")
        page.get_by_label("Zone").select_option("region-1a")
        expect(range_label).to_have_text("1 to 96 of 3,000 instances")


@pytest.mark.extended
def test_late_response_does_not_overwrite_the_current_page(open_tab: OpenTab) -> None:
    with serve_dashboard(scenario=LARGE) as dashboard:
        page, delayed_routes = open_tab(dashboard).page, list[Route]()
        expect(page.locator("#range")).to_have_text("1 to 24 of 5,000 instances")
        page.route("**/api/batch", delayed_routes.append, times=1)
        with page.expect_request("**/api/batch"):
            page.evaluate("document.dispatchEvent(new Event('visibilitychange'))")
        page.get_by_role("button", name="Next").click()
        delayed_routes[0].continue_()
        expect(page.locator("li.card").first.get_by_role("button")).to_have_text("m-25")
        expect(page.locator("#range")).to_have_text("25 to 48 of 5,000 instances")


@pytest.mark.extended
def test_dashboard_is_usable_with_only_a_keyboard(tab: Tab) -> None:
    page = tab.page
    page.keyboard.press("Tab")
    expect(page.get_by_role("link", name="Skip to the cloud")).to_be_focused()
    page.keyboard.press("Enter")
    page.keyboard.press("/")
    expect(page.get_by_role("searchbox", name="Find")).to_be_focused()
    page.keyboard.type("i-2")
    expect(page.locator("li.card")).to_have_count(1)

    card = page.get_by_role("button", name="i-2", exact=True)
    _tab_until(tab, lambda: _is_focused(card))
    page.keyboard.press("Enter")
    disk = tab.dialog().get_by_role("textbox", name="Disk")
    _tab_until(tab, lambda: _is_focused(disk))
    page.keyboard.type("vol-typed")
    page.keyboard.press("Enter")
    expect(tab.dialog().get_by_role("status")).to_have_text("vol-typed: attached.")
    expect(disk).to_be_focused()
    detach = tab.dialog().get_by_role("button", name="Detach vol-typed")
    _tab_until(tab, lambda: _is_focused(detach))
    page.keyboard.press("Enter")
    expect(detach).to_have_count(0)
    # Focus stays in the dialog after the focused button is removed.
    assert tab.dialog().evaluate("dialog => dialog.contains(document.activeElement)")
    assert page.evaluate("() => document.activeElement !== document.body")

    page.keyboard.press("Escape")
    expect(tab.dialog()).to_have_count(0)
    expect(card).to_be_focused()

    switch = page.get_by_role("switch", name="Fault flaky")
    _tab_until(tab, lambda: _is_focused(switch))
    page.keyboard.press("Space")
    expect(switch).not_to_be_checked()


def _is_focused(element: object) -> bool:
    return bool(element.evaluate("one => one === document.activeElement"))  # type: ignore[attr-defined]


def _tab_until(tab: Tab, condition: object) -> None:
    for _ in range(60):
        tab.page.keyboard.press("Tab")
        if condition():  # type: ignore[operator]
            return
    raise AssertionError("the element is not reachable with the Tab key")


def test_every_control_has_an_accessible_name(tab: Tab) -> None:
    tab.open("i-1")
    expect(tab.dialog().get_by_role("button", name="Detach i-1-published-1")).to_be_visible()

    unnamed = tab.page.evaluate(
        """() => [...document.querySelectorAll("input, select, button, [role=switch], summary")]
            .filter((one) => !one.ariaLabel && !one.labels?.length && !one.textContent.trim())
            .map((one) => one.outerHTML)"""
    )

    assert unnamed == []


@pytest.mark.extended
@pytest.mark.parametrize("scheme", ["light", "dark"])
def test_theme_follows_the_system_until_overridden(scheme: str, open_tab: OpenTab) -> None:
    tab = open_tab(color_scheme=scheme)
    button = tab.page.get_by_role("button", name="Theme")

    def is_dark() -> bool:
        background = tab.page.evaluate("() => getComputedStyle(document.body).backgroundColor")
        return sum(map(int, re.findall(r"\d+", background)[:3])) < 384

    assert is_dark() == (scheme == "dark")
    button.click()
    expect(button).to_have_text("Theme: light")
    assert not is_dark()
    button.click()
    expect(button).to_have_text("Theme: dark")
    assert is_dark()
    tab.page.reload()
    expect(button).to_have_text("Theme: dark")
    assert is_dark()


@pytest.mark.extended
def test_narrow_viewport_has_no_horizontal_overflow(open_tab: OpenTab) -> None:
    with serve_dashboard(scenario=EDGE_CASES) as dashboard:
        tab = open_tab(dashboard, viewport={"width": 340, "height": 700})
        expect(tab.page.locator("li.card")).to_have_count(5)

        def overflow() -> int:
            width: int = tab.page.evaluate(
                "() => document.documentElement.scrollWidth - window.innerWidth"
            )
            return width

        assert overflow() <= 0
        tab.page.get_by_role("link", name="Faults").click()
        tab.page.get_by_text("Add a fault").click()
        assert overflow() <= 0
        tab.open("i-many")
        expect(tab.dialog().locator("#users tr")).to_have_count(104)
        assert overflow() <= 0


@pytest.mark.extended
def test_dashboard_reconnects_after_a_server_restart(open_tab: OpenTab) -> None:
    with closing(socket.create_server(("127.0.0.1", 0))) as listener:
        port = listener.getsockname()[1]
    flags = ("--dashboard", f"127.0.0.1:{port}")
    with serve_dashboard(*flags) as first:
        tab = open_tab(first)
        expect(tab.page.locator("#live")).to_have_text("live")
        assert first.server.stop() == 0
        expect(tab.page.locator("#live")).to_contain_text("disconnected")

    with serve_dashboard(*flags, scenario="{scenario: s, cloud: {instances: [{id: i-new}]}}"):
        expect(tab.page.locator("#live")).to_have_text("live")
        expect(tab.card("i-new")).to_be_visible()
        expect(tab.card("i-1")).to_have_count(0)
    tab.errors.clear()  # The restart interrupted the event stream, which logs an error.


@pytest.mark.extended
def test_login_persists_across_page_reloads(open_tab: OpenTab) -> None:
    token = "0123456789abcdef"
    with serve_dashboard(variables={"MOCKDRIVER_DASHBOARD_TOKEN": token}) as dashboard:
        tab = open_tab(dashboard)
        field = tab.page.get_by_label("Token")
        field.fill("a wrong one that is long")
        tab.page.get_by_role("button", name="Sign in").click()
        expect(tab.page.get_by_role("alert")).to_have_text("Incorrect token.")

        field.fill(token)
        field.press("Enter")

        expect(tab.page.locator("li.card")).to_have_count(2)
        expect(tab.page.locator("#live")).to_have_text("live")
        assert token not in tab.page.url
        tab.page.reload()
        expect(tab.page.locator("li.card")).to_have_count(2)


EVIL = """<!doctype html><title>evil</title><script>
const url = "{url}api/mockdriver.control.v1.Cloud/Attach";
const body = JSON.stringify({{instance: "i-2", disk: "vol-evil"}});
const tries = [
  {{method: "POST", body, mode: "no-cors"}},
  {{method: "POST", body, mode: "no-cors", headers: {{"Content-Type": "text/plain"}}}},
  {{method: "POST", body, mode: "cors", headers: {{"Content-Type": "application/json"}}}},
];
const read = async (options) => (await fetch(url, options)).text();
Promise.allSettled([...tries.map(read), fetch("{url}").then((answer) => answer.text())])
  .then((results) => {{
    const seen = results.filter((one) => one.status === "fulfilled" && one.value);
    document.title = `done, saw ${{seen.length}}`;
  }});
</script><iframe src="{url}"></iframe>"""


@pytest.fixture
def evil_site() -> Iterator[ThreadingHTTPServer]:
    """Serve a page from another origin than the dashboard's. The test sets the page's HTML."""

    class Handler(BaseHTTPRequestHandler):
        text = ""

        def do_GET(self) -> None:
            self.send_response(200)
            self.send_header("Content-Type", "text/html")
            self.end_headers()
            self.wfile.write(self.text.encode())

        def log_message(self, format: str, *arguments: object) -> None:
            pass

    server = ThreadingHTTPServer(("127.0.0.1", 0), Handler)
    thread = WallRuntime().start(server.serve_forever, "evil")
    yield server
    server.shutdown()
    server.server_close()
    thread.join()


def test_cross_site_page_cannot_read_or_modify_state(
    browser: Browser, evil_site: ThreadingHTTPServer
) -> None:
    with serve_dashboard() as dashboard, closing(browser.new_context()) as context:
        evil_site.RequestHandlerClass.text = EVIL.format(url=dashboard.url)  # type: ignore[attr-defined]
        page = context.new_page()
        page.goto(f"http://localhost:{evil_site.server_address[1]}/")

        expect(page).to_have_title("done, saw 0")
        frame = page.frames[1]
        wait_until(lambda: frame.url.startswith("chrome-error"), "the browser to block the frame")
        instance = dashboard.call("Cloud/GetInstance", {"id": "i-2"}).json
        assert [item["disk"] for item in instance["attachments"]] == ["vol-2"]


@pytest.mark.extended
def test_call_list_keeps_up_with_a_burst(tab: Tab) -> None:
    with tab.dashboard.server.connect() as client:
        for _ in range(500):
            published_ids(client, "i-1")

    expect(tab.page.locator("#calls-count")).to_contain_text("latest 200 of 500 calls")
    expect(tab.page.locator("#call-list > li")).to_have_count(200)
    expect(tab.page.locator("#call-list .code[data-kind=running]")).to_have_count(0)
