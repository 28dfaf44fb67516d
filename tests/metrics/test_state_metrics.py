"""Gauges of the current state: attachment slots and their use, volume limits, calls in flight."""

from __future__ import annotations

from typing import Any

import pytest
from prometheus_client import CollectorRegistry

import mockdriver
from csi_spec import csi_pb2
from mockdriver.metrics.metrics import MAX_NODES, USERS, StateMetrics
from mockdriver.server.mock_server import MockServer
from tests.server.in_process import make

DRIVER = {"driver_name": "mock.csi.example.com"}

MIXED = """
scenario: mixed
cloud:
  instance_types:
    shared: {slots: 25, network_interfaces_share_slots: true}
    dedicated: {slots: 8, boot_disk_uses_slot: false}
  instances:
    - {id: i-1, type: shared, network_interfaces: 2, boot_disk: b-1, attached: 1, published: 8}
    - {id: i-2, type: dedicated, network_interfaces: 3, boot_disk: b-2, attached: 2}
    - {id: i-3, attached: 1}
"""


class Scraper:
    """Reads an in-process server's state metrics. Each method call makes a new scrape."""

    def __init__(self, scenario: str) -> None:
        self.server: MockServer = make(scenario)
        self._registry = CollectorRegistry()
        self._registry.register(StateMetrics(self.server.state))

    def value(self, name: str, **labels: str) -> float | None:
        """Return a sample's current value, or None if it is absent."""
        return self._registry.get_sample_value(name, DRIVER | labels)

    def users(self, node_id: str) -> dict[str, float | None]:
        """Return an instance's used slots by what occupies them, such as `boot` or `csi`."""
        return {
            user: self.value("csi_mock_node_slot_users", node_id=node_id, user=user)
            for user in USERS
        }

    def samples(self) -> list[Any]:
        return [sample for family in self._registry.collect() for sample in family.samples]


@pytest.fixture
def scraper() -> Scraper:
    return Scraper(MIXED)


def test_gpus_and_local_disks_use_slots() -> None:
    scraper = Scraper(MIXED.replace("{slots: 8,", "{slots: 8, gpus: 2, local_disks: 1,"))

    for user, slots in (("gpu", 2), ("local_disk", 1)):
        assert scraper.value("csi_mock_node_slot_users", node_id="i-2", user=user) == slots
        assert scraper.value("csi_mock_slot_users", user=user) == slots


def test_used_slots_are_reported_per_instance_and_device_kind(scraper: Scraper) -> None:
    assert scraper.users("i-1") == {"boot": 1, "network_interface": 2, "csi": 8, "out_of_band": 1}
    # On i-2's instance type, neither the boot disk nor network interfaces use slots.
    assert scraper.users("i-2") == {"boot": 0, "network_interface": 0, "csi": 0, "out_of_band": 2}


def test_slots_and_volume_limit_follow_the_instance_type(scraper: Scraper) -> None:
    assert scraper.value("csi_mock_node_slots", node_id="i-1") == 25
    assert scraper.value("csi_mock_node_max_volumes", node_id="i-1") == 23
    assert scraper.value("csi_mock_node_max_volumes", node_id="i-2") == 8


def test_unlimited_instance_has_no_slot_series_and_zero_limit(scraper: Scraper) -> None:
    assert scraper.value("csi_mock_node_slots", node_id="i-3") is None
    assert scraper.value("csi_mock_node_max_volumes", node_id="i-3") == 0
    assert scraper.users("i-3")["out_of_band"] == 1


def test_metric_totals_cover_all_instances(scraper: Scraper) -> None:
    assert scraper.value("csi_mock_nodes") == scraper.value("csi_mock_nodes_shown") == 3
    assert scraper.value("csi_mock_slots") == 25 + 8
    assert scraper.value("csi_mock_slot_users", user="boot") == 1
    assert scraper.value("csi_mock_slot_users", user="network_interface") == 2
    assert scraper.value("csi_mock_slot_users", user="csi") == 8
    assert scraper.value("csi_mock_slot_users", user="out_of_band") == 1 + 2 + 1


def test_next_scrape_reflects_a_cloud_change(scraper: Scraper) -> None:
    scraper.server.cloud.operator.add_network_interfaces("i-1")

    assert scraper.users("i-1")["network_interface"] == 3
    assert scraper.value("csi_mock_node_max_volumes", node_id="i-1") == 22


def test_scrape_neither_calls_the_cloud_api_nor_advances_transitions() -> None:
    scraper = Scraper(
        "{scenario: s, cloud: {transitions: {attach: after 1 reads},"
        " instances: [{id: i-1}], disks: [{id: v}]}}"
    )
    cloud = scraper.server.cloud
    cloud.operator.attach("v", "i-1")

    for _ in range(3):
        assert scraper.users("i-1")["out_of_band"] == 1

    assert cloud.core.store.attachments["v", "i-1"].state.value == "attaching"
    assert {meter.calls for meter in scraper.server.cloud.api.meters()} == {0}


def test_per_node_series_are_capped_but_totals_are_complete() -> None:
    scraper = Scraper(
        "{scenario: s, cloud: {instance_types: {t: {slots: 2}},"
        f' instances: [{{count: {MAX_NODES + 500}, id: "i-{{n}}", type: t, attached: 1}}]}}}}'
    )

    assert scraper.value("csi_mock_nodes") == MAX_NODES + 500
    assert scraper.value("csi_mock_nodes_shown") == MAX_NODES
    assert scraper.value("csi_mock_slots") == 2 * (MAX_NODES + 500)
    assert scraper.value("csi_mock_slot_users", user="out_of_band") == MAX_NODES + 500
    assert scraper.value("csi_mock_node_slots", node_id=f"i-{MAX_NODES}") == 2
    assert scraper.value("csi_mock_node_slots", node_id=f"i-{MAX_NODES + 1}") is None
    assert len(scraper.samples()) < 6 * MAX_NODES + 50


def test_info_metric_has_version_and_scenario(scraper: Scraper) -> None:
    version = mockdriver.__version__
    assert scraper.value("csi_mock_info", version=version, scenario="mixed") == 1


def test_calls_in_flight_are_counted(scraper: Scraper) -> None:
    assert scraper.value("csi_plugin_operations_in_flight") == 0
    _begin_call(scraper)
    assert scraper.value("csi_plugin_operations_in_flight") == 1


def _begin_call(scraper: Scraper) -> None:
    scraper.server.journal.begin(
        service="Identity",
        rpc="Probe",
        request_type=csi_pb2.ProbeRequest,
        response_type=csi_pb2.ProbeResponse,
        request_bytes=b"",
        node_id=None,
    )


def test_empty_barrier_reports_zero_held_calls() -> None:
    scraper = Scraper(
        "{scenario: s, faults: [{name: f, rpc: ControllerGetNodeInfo, hold: gate}]}",
    )

    assert scraper.value("csi_mock_calls_held", barrier="gate") == 0


def test_empty_cloud_has_zero_totals() -> None:
    scraper = Scraper("scenario: empty")

    assert scraper.value("csi_mock_nodes") == 0
    assert scraper.value("csi_mock_slots") == 0
