"""Drivers with faults, and what their journals record."""

from __future__ import annotations

from typing import Any

from mockdriver.faults.fault_model import FaultModel
from mockdriver.journal import Entry
from tests.cloud.small_region import SmallRegion
from tests.driver.small_driver import SmallDriver


def populate(driver: Any, *faults: FaultModel) -> Any:
    driver.region.add_instance(slots=3)
    driver.region.add_disk("vol")
    driver.faults.load(faults)
    return driver


def last_entry(driver: SmallDriver) -> Entry:
    return driver.journal.entries()[-1]


def attached(driver: SmallDriver) -> list[str]:
    return [item.disk for item in driver.operator.attachments("i-1")]


def driver_with(*faults: FaultModel, **region_options: Any) -> Any:
    """Return a driver with these faults, the instance `i-1` and the unattached disk `vol`."""
    return populate(SmallDriver(SmallRegion(**region_options)), *faults)


def cloud_calls(entry: Entry) -> list[tuple[str, str]]:
    """Return the API name and error of each cloud call in a journal entry."""
    return [(call.api, call.error) for call in entry.cloud_calls]


def call(driver: Any, api: str) -> str:
    """Call an RPC that uses this cloud API, and return its status code."""
    result = {
        "describe_instances": driver.get_controller_info,
        "describe_types": driver.get_controller_info,
        "describe_disks": lambda: driver.call("ListVolumes"),
        "attach": lambda: driver.publish("vol"),
        "detach": lambda: driver.unpublish("vol"),
        "create_disk": lambda: driver.create("pvc-1"),
        "delete_disk": lambda: driver.delete("vol"),
        "modify_disk": lambda: driver.call_with_fields("ControllerModifyVolume", volume_id="vol"),
        "create_snapshot": lambda: driver.call_with_fields(
            "CreateSnapshot", source_volume_id="vol", name="s"
        ),
        "delete_snapshot": lambda: driver.call_with_fields("DeleteSnapshot", snapshot_id="snap"),
        "describe_snapshots": lambda: driver.call_with_fields("GetSnapshot", snapshot_id="snap"),
    }[api]()
    return str(result.code)
