import pytest
from playwright.sync_api import expect

from tests.dashboard.client import serve_dashboard

pytestmark = pytest.mark.browser

SCENARIO = """
scenario: features
cloud:
  provider: aws
  read_lag: 5s
  instance_types: {m7i.large: {gpus: 2, local_disks: 1, disk_types: {io2: 4}}}
  instances: [{id: i-1, type: m7i.large, published: [data]}]
  disks: [{id: data, type: io2, size_bytes: 500, replica_zones: [us-east-1b]}]
"""


@pytest.mark.extended
def test_dashboard_shows_devices_and_controls_power(open_tab):
    with serve_dashboard(scenario=SCENARIO) as dashboard:
        tab = open_tab(dashboard)
        expect(tab.page.locator("#facts")).to_contain_text("providerawsregionus-east-1read lag5s")
        expect(tab.slots("i-1")).to_have_text("BGGLC")
        dialog = tab.open("i-1")
        expect(dialog).to_contain_text("running · accepts io2 (up to 4)")
        expect(dialog).to_contain_text("500 bytes · io2 · us-east-1a, us-east-1b")
        dialog.get_by_role("button", name="Stop").click()
        expect(tab.page.locator(".stopped")).to_be_visible()
        dialog.get_by_role("button", name="Start").click()
        expect(tab.page.locator(".stopped")).to_be_hidden()
        dialog.get_by_role("button", name="Reboot").click()
        expect(dialog.get_by_role("status")).to_have_text("Instance rebooted.")
