"""Regenerates the screenshot in the README: `python -m tests.dashboard.screenshot`."""

from __future__ import annotations

import sys

from playwright.sync_api import ViewportSize, expect, sync_playwright

from csi_spec import csi_pb2
from mockdriver.co.calling import call
from mockdriver.co.csi_client import CsiClient
from tests.dashboard.client import serve_dashboard
from tests.docs.blocks import ROOT
from tests.requests import begin_publish, call_ok, create, publish, published_ids
from tests.waiting import TIMEOUT_SECONDS, wait_until
from tools import chromium

SCREENSHOT = ROOT / "docs" / "dashboard.png"
SIZE: ViewportSize = {"width": 1440, "height": 900}

SCENARIO = """
scenario: kep-6011-example
cloud:
  region: region-1
  instance_types:
    shared-25: {slots: 25, network_interfaces_share_slots: true, boot_disk_uses_slot: true}
    dedicated-8: {slots: 8, boot_disk_uses_slot: false}
    large: {slots: 128}
  instances:
    - {id: i-worker-1, type: shared-25, network_interfaces: 2, boot_disk: vol-boot,
       attached: [vol-manual], published: 8}
    - {id: i-worker-2, type: dedicated-8, boot_disk: vol-boot-2, attached: 3, published: 5}
    - {id: i-large, type: large, boot_disk: vol-boot-4, attached: 11, published: 40}
faults:
  - {name: slow, rpc: ControllerGetNodeInfo, node_id: i-worker-2, delay: 200ms, times: 5}
"""


def _make_calls(client: CsiClient) -> None:
    """Register the nodes, create and publish some volumes, and hit a full node."""
    controller = client.controller
    call(client.node.NodeGetInfo, csi_pb2.NodeGetInfoRequest(controller_get_node_info=True))
    for node_id in ("i-worker-1", "i-worker-2", "i-large"):
        call(
            controller.ControllerGetNodeInfo, csi_pb2.ControllerGetNodeInfoRequest(node_id=node_id)
        )
    call(controller.CreateVolume, create("pvc-1"))
    for number, node_id in enumerate([*["i-worker-1", "i-large"] * 3, "i-worker-2"], start=2):
        volume = call_ok(controller.CreateVolume, create(f"pvc-{number}")).volume
        call(controller.ControllerPublishVolume, publish(volume.volume_id, node_id))
    call(
        controller.ControllerGetNodeInfo, csi_pb2.ControllerGetNodeInfoRequest(node_id="i-worker-2")
    )


def main() -> None:
    """Serve the scenario, make some calls and save the screenshot."""
    expect.set_options(timeout=TIMEOUT_SECONDS * 1000)
    with (
        serve_dashboard("--seed", "0", scenario=SCENARIO) as dashboard,
        sync_playwright() as playwright,
    ):
        browser = playwright.chromium.launch(
            executable_path=chromium.program(), args=chromium.flags()
        )
        page = browser.new_page(viewport=SIZE)
        page.goto(dashboard.url)
        expect(page.locator("#live")).to_have_text("live")
        with dashboard.server.connect() as client:
            _make_calls(client)
            dashboard.call("Cloud/SetTransitions", {"attach": "held"})
            publishing = begin_publish(client, "vol-00000001", "i-worker-1")
            wait_until(lambda: "vol-00000001" in published_ids(client, "i-worker-1"), "the publish")
            expect(page.locator(".slot.attaching")).to_have_count(1)
            expect(page.locator(".problem-group")).to_have_count(1)
            expect(page.locator("#volumes-count")).to_contain_text(", 1 unattached")
            page.wait_for_timeout(1500)  # Let the entry animations finish.
            page.screenshot(path=SCREENSHOT, animations="disabled")
            publishing.cancel()
        browser.close()
    sys.stdout.write(f"{SCREENSHOT.relative_to(ROOT)}: {SCREENSHOT.stat().st_size} bytes\n")


if __name__ == "__main__":
    main()
