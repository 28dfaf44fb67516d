"""A disk type's `region_quota_gib` applies to all zones together."""

import pytest

from tests.settings.interfaces import server_with
from tests.settings.probes import GIB, create, csi, observe, ok

FULL = "RESOURCE_EXHAUSTED"


@pytest.mark.parametrize(
    ("mapping", "create_code", "expand_code"),
    [
        ("spec", FULL, FULL),
        ("aws", "ABORTED", "INTERNAL"),
        ("gcp", "UNAVAILABLE", FULL),
        ("azure", "INTERNAL", "INTERNAL"),
        ("alibaba", "INTERNAL", "INTERNAL"),
    ],
)
def test_disk_in_one_zone_uses_the_quota_of_all_zones(mapping, create_code, expand_code):
    server = server_with(
        {"cloud.disk_types.ssd.region_quota_gib": 15, "driver.error_mapping": mapping}
    )
    create_elsewhere = ok(create(zone="z2", parameters={"type": "ssd"}))

    def expand(gib):
        size = {"required_bytes": gib * GIB}
        return observe(
            ok(csi("ControllerExpandVolume", volume_id="w", capacity_range=size)), server
        )

    assert observe(create_elsewhere, server) == create_code
    assert [expand(15), expand(16)] == ["OK", expand_code]
    server.call("Cloud.RemoveDisk", id="w")
    assert observe(create_elsewhere, server) == "OK"


@pytest.mark.parametrize(("quota", "largest", "code"), [(19, 9, FULL), (20, 10, "OK")])
def test_each_replica_uses_the_quota(quota, largest, code):
    server = server_with({"cloud.disk_types.wide.region_quota_gib": quota})

    capacity = observe(csi("GetCapacity", parameters={"type": "wide"}), server)

    assert capacity.maximum_volume_size.value == largest * GIB
    assert observe(ok(create(parameters={"type": "wide"})), server) == code
