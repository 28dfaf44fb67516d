"""Diagnosing a failure from the dashboard alone, in a browser."""

from __future__ import annotations

from itertools import pairwise

import pytest
from playwright.sync_api import expect

from csi_spec import csi_pb2
from mockdriver.co.calling import call
from tests.dashboard.client import serve_dashboard
from tests.requests import call_ok, create, is_ready, publish

pytestmark = pytest.mark.browser

LARGE = """
scenario: large
cloud:
  instance_types: {m: {slots: 3}}
  instances: [{count: 5000, id: "node-{n}", type: m, attached: 1}]
"""
FLEET = """
scenario: fleet
cloud:
  instance_types: {m: {slots: 3}, none: {slots: 1}, unused: {slots: 3}}
  instances:
    - {count: 20, id: "node-{n}", type: m}
    - {id: full, type: none, attached: 1}
    - {id: last, type: m, attached: [foreign]}
"""
MARKUP = "<img src=x onerror=alert(1)>"


@pytest.mark.extended
def test_old_failure_is_traced_to_its_cause_among_5000_nodes(open_tab, tmp_path):
    with serve_dashboard(scenario=LARGE) as dashboard, dashboard.server.connect() as client:
        controller = client.controller
        first, second = (
            call_ok(controller.CreateVolume, create(name)).volume.volume_id
            for name in ("pvc-logs", "pvc-data")
        )
        call_ok(controller.ControllerPublishVolume, publish(first, "node-4321"))
        dashboard.call("Cloud/Attach", {"instance": "node-4321", "disk": "vol-backup"})
        call(controller.ControllerPublishVolume, publish(second, "node-4321"))
        call(controller.DeleteVolume, csi_pb2.DeleteVolumeRequest(volume_id=first))
        for _ in range(250):
            is_ready(client)
        page = open_tab(dashboard, viewport={"width": 1400, "height": 900}).page
        cards, calls = page.locator("li.card"), page.locator("#call-list > li")

        expect(page.locator("#usage li")).to_have_text(
            ["1 instance full", "4,999 instances less than 80% full"]
        )
        expect(cards.first.get_by_role("button")).to_have_text("node-4321")
        expect(calls).to_have_count(200)
        page.get_by_role("button", name="Show older calls").click()
        expect(calls).to_have_count(255)
        page.locator("#calls-code").select_option("errors")
        expect(calls.locator(".rpc")).to_have_text(["DeleteVolume", "ControllerPublishVolume"])
        expect(calls.first.get_by_title("warning: delete-in-use")).to_have_text("W")
        page.screenshot(path=tmp_path / "overview.png")
        page.locator("#calls-code").select_option("")
        page.locator("#calls-volume").fill("pvc-data")
        expect(calls.locator(".rpc")).to_have_text(["ControllerPublishVolume", "CreateVolume"])
        page.locator("#calls-node").fill("4321")
        expect(calls).to_have_count(1)
        page.get_by_role("button", name="Instance filters").click()
        page.get_by_label("With volume").fill("pvc-logs")
        expect(cards).to_have_count(1)

        problem = page.locator("#problem-list > li").filter(has_text="RESOURCE_EXHAUSTED")
        problem.get_by_role("button", name=f"Timeline of volume {second}").click()
        events = page.locator("#timeline-events > li")
        expect(events.locator("b")).to_have_text(
            ["CreateVolume", "Attach", "ControllerPublishVolume"]
        )
        expect(events.nth(1)).to_contain_text("disk=vol-backup -> 3 of 3 slots in use")
        marks = page.locator("#timeline-axis .mark")
        positions = [mark.bounding_box()["x"] for mark in marks.all()]
        assert positions == sorted(set(positions))
        marks.nth(1).click()
        expect(events.nth(1)).to_be_focused()
        page.screenshot(path=tmp_path / "timeline.png")
        events.nth(1).get_by_role("button", name="Timeline of node node-4321").click()
        expect(page.locator("#timeline-title")).to_have_text("Timeline of node node-4321")
        expect(events).to_have_count(3)


def test_view_of_a_problem_can_be_linked_and_reloaded(open_tab):
    claim = {"csi.storage.k8s.io/pvc/namespace": "shop", "csi.storage.k8s.io/pvc/name": MARKUP}
    with serve_dashboard(scenario=FLEET) as dashboard, dashboard.server.connect() as client:
        controller = client.controller
        request = create("pvc-1", parameters=claim)
        volume = call_ok(controller.CreateVolume, request).volume.volume_id
        for publishes, node in ((20, "node-1"), (1, "full"), (20, "node-1")):
            for _ in range(publishes):
                call(controller.ControllerPublishVolume, publish(volume, node))
            unpublish = csi_pb2.ControllerUnpublishVolumeRequest(volume_id=volume, node_id=node)
            call_ok(controller.ControllerUnpublishVolume, unpublish)
        unpublish = csi_pb2.ControllerUnpublishVolumeRequest(volume_id="foreign", node_id="last")
        call_ok(controller.ControllerUnpublishVolume, unpublish)
        page = open_tab(dashboard, viewport={"width": 1024, "height": 700}).page

        cards = page.locator("li.card:not(.compact)")
        expect(cards.locator("h3")).to_have_text(["last", "full"])
        expect(cards.locator(".card-problems")).to_have_text(["1 spec violation", "1 error"])
        expect(page.locator("#type option")).to_have_text(["all", "m", "none"])
        expect(page.locator("#call-list > li").nth(5)).to_be_in_viewport()
        page.locator("#call-list button").first.click()
        expect(page.locator(".call-body").first).to_contain_text("from a local client")
        page.keyboard.press("Escape")

        page.get_by_role("button", name="Instance filters").click()
        page.get_by_label("Type").select_option("m")
        page.locator("#calls-text").fill(f"{MARKUP}&view=#")
        page.get_by_role("button", name=f"volume {volume} (PVC shop/{MARKUP})").click()
        page.reload()

        failed = page.locator("#timeline-events > li").filter(has_text="RESOURCE_EXHAUSTED")
        expect(failed).to_be_focused()
        expect(failed).to_be_in_viewport()
        marks = page.locator("#timeline-axis .lane").nth(1).locator(".mark").all()
        boxes = [mark.bounding_box() for mark in marks]
        assert all(a["x"] + a["width"] <= b["x"] + 1 for a, b in pairwise(boxes))
        page.keyboard.press("Escape")
        expect(page.locator("#calls-text")).to_have_value(f"{MARKUP}&view=#")
        expect(page.locator("#range")).to_have_text("21 instances")

        page.get_by_role("button", name="last", exact=True).click()
        page.reload()
        expect(page.get_by_role("dialog").locator("h2")).to_have_text("last")
        expect(page.locator("img[src=x]")).to_have_count(0)


def test_violation_and_long_error_are_shown_in_full_as_text(tab, tmp_path):
    page, message = tab.page, f"{MARKUP} {'long ' * 60}end"
    fault = {"name": "slow", "rpc": "CreateVolume", "code": "INTERNAL", "message": message}
    tab.dashboard.call(
        "Faults/CreateFault", {"fault": fault | {"delay": "1ms", "max_delay": "2ms"}}
    )
    with tab.dashboard.server.connect() as client:
        call(client.controller.CreateVolume, create(MARKUP))
        call(client.controller.DeleteVolume, csi_pb2.DeleteVolumeRequest())

    expect(page.locator("#fault-list")).to_contain_text("waits 1ms to 2ms")
    shown = tab.details(page.locator(".call", has_text="CreateVolume")).locator(".message")
    expect(shown).to_have_text(f"{message}fault: slow")
    assert shown.evaluate("e => e.scrollWidth <= e.clientWidth && e.scrollHeight <= e.clientHeight")
    expect(page.locator("#problems-count")).to_have_text("1 spec violation, 0 warnings, 1 error")
    page.screenshot(path=tmp_path / "violation.png")
    page.keyboard.press("Escape")
    page.locator("#problem-list > li").first.get_by_role("button", name="1 call").click()
    expect(page.locator("#call-list .rpc")).to_have_text(["DeleteVolume"])

    page.get_by_role("button", name=f"Timeline of volume {MARKUP}").click()
    expect(page.locator("#timeline-title")).to_have_text(f"Timeline of volume {MARKUP}")
    expect(page.locator("#timeline-events > li").last).to_contain_text(f"{message}fault: slow")
    expect(page.locator("img[src=x]")).to_have_count(0)


def test_clicking_a_slot_gives_access_to_a_node_timeline_that_updates_live(tab):
    tab.card("i-1").locator(".slot").first.click()
    tab.page.get_by_role("button", name="Node timeline").click()
    expect(tab.page.locator("#timeline-count")).to_have_text("0 events")

    tab.dashboard.call("Cloud/StopInstance", {"id": "i-1"})

    expect(tab.page.locator("#timeline-events b")).to_have_text(["StopInstance"])
