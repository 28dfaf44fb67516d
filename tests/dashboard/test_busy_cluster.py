"""The layout, the keyboard focus and the searches, with long names and several problems."""

import pytest
from playwright.sync_api import expect

from csi_spec import csi_pb2
from mockdriver.co.calling import call
from tests.dashboard.client import serve_dashboard
from tests.requests import call_ok, create, is_ready, publish

pytestmark = pytest.mark.browser

NODE = "projects/mock/zones/us-central1-a/instances/gke-production-default-pool-5f2c81d0-x7k{n}"
FULL_NODE, OTHER_NODE = NODE.format(n=1), NODE.format(n=4)
SCENARIO = f"""
scenario: gke
cloud:
  provider: gcp
  instance_types: {{t: {{slots: 16}}}}
  instances: [{{id: "{NODE}", type: t, count: 30}}]
"""
WINDOWS = [(1440, 900), (1280, 720), (1024, 768), (720, 900), (390, 844)]

SHOWS_WHOLE_NODE = """(about) => {
    const node = new Range();
    node.setStart(about.firstChild, 0);
    node.setEnd(about.firstChild, about.textContent.indexOf("x7k1") + 4);
    return node.getBoundingClientRect().right <= about.getBoundingClientRect().right;
}"""


def create_claim(client, number):
    request = create(f"pvc-0b5e1f3c-7a41-4c0e-9d52-6f1e8a2b9c7{number}")
    request.parameters["csi.storage.k8s.io/pvc/namespace"] = "shop"
    request.parameters["csi.storage.k8s.io/pvc/name"] = f"data-postgres-{number}"
    return call_ok(client.controller.CreateVolume, request).volume.volume_id


def cause_four_problems(dashboard, client):
    call(client.controller.DeleteVolume, csi_pb2.DeleteVolumeRequest())
    call(client.controller.ControllerPublishVolume, publish("vol-typo", OTHER_NODE))
    call_ok(client.controller.ControllerPublishVolume, publish(create_claim(client, 1), OTHER_NODE))
    dashboard.call("Cloud/FillInstance", {"id": FULL_NODE})
    request = publish(create_claim(client, 2), FULL_NODE)
    for _ in range(2):
        call(client.controller.ControllerPublishVolume, request)


@pytest.fixture
def dashboard():
    with serve_dashboard(scenario=SCENARIO) as dashboard:
        yield dashboard


@pytest.fixture
def client(dashboard):
    with dashboard.server.connect() as client:
        cause_four_problems(dashboard, client)
        yield client


@pytest.fixture
def page(open_tab, dashboard, client):
    page = open_tab(dashboard).page
    expect(page.locator(".problem-group:visible")).to_have_count(3)
    expect(page.locator("#volume-list tr")).to_have_count(3)
    expect(page.locator(".call")).to_have_count(7)
    return page


def test_every_window_shows_a_slot_diagram_and_the_node_of_a_failed_call(page):
    for width, height in WINDOWS:
        page.set_viewport_size({"width": width, "height": height})

        expect(page.locator(".card .slots").first).to_be_in_viewport(ratio=0.99)
        assert page.locator(".call .about").first.evaluate(SHOWS_WHOLE_NODE), width

    row = page.locator(".call button").last
    row.click()
    box = row.bounding_box()
    assert 0 < box["y"] <= page.locator("#call-details").bounding_box()["y"] - box["height"]


def test_call_list_is_one_tab_stop(page, client):
    rows = page.locator(".call button")
    page.locator("#hide-probe").press("Tab")
    expect(rows.first).to_be_focused()

    page.keyboard.press("ArrowDown")
    is_ready(client)
    expect(rows).to_have_count(8)
    page.keyboard.press("Tab")
    expect(page.get_by_text("Add a fault")).to_be_focused()
    page.keyboard.press("Shift+Tab")
    expect(rows.nth(2)).to_be_focused()


def test_focus_survives_a_redraw(page, dashboard, client):
    volume = page.locator("#volume-list tr", has_text="data-postgres-1").get_by_role("button")
    volume.focus()
    request = publish(create_claim(client, 3), FULL_NODE)
    expect(page.locator("#volume-list")).to_contain_text("data-postgres-3")
    expect(volume).to_be_focused()

    problem = page.locator(".problem-group", has_text="required-field").get_by_role("button").first
    problem.focus()
    call(client.controller.DeleteVolume, csi_pb2.DeleteVolumeRequest())
    expect(problem).to_have_text("2 calls")
    expect(problem).to_be_focused()

    card = page.locator(".card .open", has_text="x7k9")
    card.focus()
    dashboard.call("Cloud/FillInstance", {"id": NODE.format(n=9)})
    is_ready(client)  # A call makes the page refresh at once.
    expect(page.locator(".card .open").nth(2)).to_contain_text("x7k9")
    expect(card).to_be_focused()

    page.locator("#open-timeline").click()
    link = page.locator(".event", has_text="call 4").get_by_role("button").last
    link.focus()
    call(client.controller.ControllerPublishVolume, request)
    expect(page.locator("#timeline-events")).to_contain_text("call 11")
    expect(link).to_be_focused()


def test_every_search_finds_the_names_that_the_page_shows(page):
    row = page.locator("#volume-list tr", has_text="data-postgres-1")
    volume_id, claim, node = row.locator("td").all_inner_texts()
    name = page.locator(".call", has_text="CreateVolume").last.locator(".about").inner_text()
    page.get_by_role("button", name="Instance filters").click()

    def expect_results(field, texts, results, count):
        for text in texts:
            page.locator(field).fill("no-such-name")
            expect(page.locator(results)).to_have_count(0)
            page.locator(field).fill(text)
            expect(page.locator(results)).to_have_count(count)
        page.locator(field).clear()

    expect_results("#volumes-search", [volume_id, claim, name], "#volume-list tr", 1)
    expect_results("#calls-volume", [volume_id, claim, name], ".call", 2)
    expect_results("#search-volume", [volume_id, claim, name], ".card", 1)
    expect_results("#calls-node", [node], ".call", 2)
    expect_results("#search", [node], ".card", 1)
    page.locator("#open-timeline").click()
    expect_results("#timeline-volume", [volume_id, claim, name], ".event", 2)
    expect_results("#timeline-node", [node], ".event", 2)
