"""Requests whose results were read from the sources of the providers' real drivers."""

import pytest

from tests.driver.scenario_driver import ScenarioDriver
from tests.driver.small_driver import assert_ok

STRICT = {"reject_unknown_parameters": True, "reject_multi_node_file_systems": True}
GCP_ZONE, WELL_KNOWN_ZONE = "topology.gke.io/zone", "topology.kubernetes.io/zone"
AZURE_ZONE = "topology.disk.csi.azure.com/zone"
REGIONAL = {"replication-type": "regional-pd"}
SHARED = [{"block": {}, "access_mode": {"mode": "MULTI_NODE_MULTI_WRITER"}}]
DISKS = {
    "gcp": [
        {"id": "source", "type": "pd-standard"},
        {"id": "regional", "type": "pd-standard", "replica_zones": ["us-central1-b"]},
        {"id": "untyped"},
    ]
}


def driver_of(name, settings=None):
    return ScenarioDriver(settings, provider=name, disks=DISKS.get(name, [{"id": "source"}]))


def zones(key, *names):
    return {"accessibility_requirements": {"requisite": [{"segments": {key: z}} for z in names]}}


def clone_of(source):
    return {"volume_content_source": {"volume": {"volume_id": source}}}


def formatted(fs_type):
    access = {"block": {}} if fs_type == "block" else {"mount": {"fs_type": fs_type}}
    return {"volume_capabilities": [access | {"access_mode": {"mode": "SINGLE_NODE_WRITER"}}]}


def disk_of(driver, result):
    return driver.control("GetDisk", id=assert_ok(result).volume.volume_id)


def snapshot(driver, parameters):
    fields = {"name": "s", "source_volume_id": "source", "parameters": parameters}
    return driver.call_with_fields("CreateSnapshot", **fields)


@pytest.mark.parametrize(
    ("name", "parameters", "fields", "message"),
    [
        ("gcp", {}, zones(WELL_KNOWN_ZONE, "us-central1-c"), "must have the driver's zone key"),
        (
            "gcp",
            REGIONAL,
            zones(GCP_ZONE, "us-central1-b"),
            "accessibility_requirements: a regional",
        ),
        ("gcp", {"type": "pd-ssd"}, clone_of("source"), "the disk type of its source"),
        ("gcp", {}, clone_of("regional"), "must be regional"),
        ("aws", {"iops": "3000", "iopsPerGB": "50"}, {}, "cannot be combined"),
        ("aws", {"iopsPerGB": "50"}, {"mutable_parameters": {"iops": "9"}}, "cannot be combined"),
        ("aws", {"tagSpecification_1": "CSIVolumeName=a"}, {}, "whose key is not"),
        ("aws", {"tagSpecification_1": "kubernetes.io/a=b"}, {}, "whose key is not"),
        ("aws", {"tagspecification_1": "a=b"}, {}, "unknown key"),
        ("aws", {"blockSize": "4096"}, formatted("block"), "do not apply to block volumes"),
        ("aws", {"numberOfInodes": "9"}, formatted("xfs"), "require ext3 or ext4"),
        ("aws", {"ext4BigAlloc": "true"}, formatted("ext3"), "require ext4"),
        ("alibaba", {"multiattach": "true"}, {"volume_capabilities": SHARED}, "multiAttach"),
    ],
)
def test_only_a_strict_driver_rejects_the_volume(name, parameters, fields, message):
    result = driver_of(name, STRICT).create("v", parameters=parameters, **fields)
    assert (result.code, message in result.message) == ("INVALID_ARGUMENT", True), result.message
    assert_ok(driver_of(name).create("v", parameters=parameters, **fields))


@pytest.mark.parametrize(
    ("name", "parameters", "fields"),
    [
        ("gcp", REGIONAL, {}),
        ("gcp", REGIONAL, zones(GCP_ZONE, "us-central1-b", "us-central1-c")),
        ("gcp", REGIONAL, clone_of("source")),
        ("gcp", {"type": "pd-ssd"}, clone_of("untyped")),
        ("aws", {"iops": "0", "iopsPerGB": "50", "tagSpecification_1": "CSIVolumeName2=a"}, {}),
        ("aws", {"blockSize": "4096", "ext4BigAlloc": "false"}, formatted("xfs")),
        ("aws", {"ext4BigAlloc": "true"}, formatted("")),
        ("alibaba", {"multiAttach": "true"}, {"volume_capabilities": SHARED}),
    ],
)
def test_strict_driver_accepts_the_volume(name, parameters, fields):
    assert_ok(driver_of(name, STRICT).create("v", parameters=parameters, **fields))


def test_only_a_strict_alibaba_driver_ignores_a_key_in_the_wrong_case():
    driver = driver_of("alibaba", STRICT)
    parameters = {"Type": "bad", "ZoneID": "nowhere", "PerformanceLevel": "PL9"}
    for _ in range(2):
        assert disk_of(driver, driver.create("v", parameters=parameters)).type == "cloud_ssd"
    assert_ok(driver.call_with_fields("GetCapacity", parameters=parameters))
    assert driver_of("alibaba").create("v", parameters={"Type": "bad"}).code == "INVALID_ARGUMENT"


@pytest.mark.parametrize(
    ("requested", "expected"),
    [("us-central1-c",) * 2, ("us-central1-f",) * 2, ("elsewhere", "us-central1-a")],
)
def test_lenient_gcp_driver_uses_the_zone_under_the_well_known_key(requested, expected):
    driver = driver_of("gcp")
    for _ in range(2):
        result = driver.create("v", **zones(WELL_KNOWN_ZONE, requested))
        assert disk_of(driver, result).zone == expected


@pytest.mark.parametrize("requested", ["eastus-2", "elsewhere"])
def test_azure_clone_is_in_the_zone_of_its_source_whatever_the_request(requested):
    driver = driver_of("azure")
    for _ in range(2):
        result = driver.create("v", **clone_of("source"), **zones(AZURE_ZONE, requested))
        assert disk_of(driver, result).zone == "eastus-1"


@pytest.mark.parametrize(
    ("name", "parameters"),
    [
        ("aws", {"noSuchKey": "1"}),
        ("aws", {"lockDuration": "1d"}),
        ("aws", {"tagSpecification_1": "ebs.csi.aws.com/a=b"}),
        ("gcp", {"storage-location": "us"}),
        ("gcp", {"snapshot-type": "image"}),
        ("azure", {"incremantal": "true"}),
        ("azure", {"tags": "team:dev"}),
        ("azure", {"instantAccessDurationMinutes": "301"}),
        ("alibaba", {"retentionDays": "1d"}),
    ],
)
def test_only_a_strict_driver_rejects_the_snapshot(name, parameters):
    result = snapshot(driver_of(name, STRICT), parameters)
    assert (result.code, next(iter(parameters)) in result.message) == ("INVALID_ARGUMENT", True)
    assert_ok(snapshot(driver_of(name), parameters))


@pytest.mark.parametrize(
    ("name", "parameters"),
    [
        ("aws", {"fastSnapshotRestoreAvailabilityZones": "us-east-1a", "tagSpecification_1": "a="}),
        ("aws", {"lockMode": "governance", "lockExpirationDate": "2030-01-31T12:00:00Z"}),
        ("gcp", {"snapshot-type": "images", "image-family": "f", "storage-locations": "US-east2"}),
        ("azure", {"incremental": "false", "resourceGroup": "g", "tags": "a=b"}),
        ("alibaba", {"retentionDays": "7", "retentiondays": "x", "other": "1"}),
        ("generic", {"any": "1"}),
    ],
)
def test_strict_driver_accepts_the_snapshot(name, parameters):
    metadata = {"csi.storage.k8s.io/volumesnapshot/name": "s"}
    assert_ok(snapshot(driver_of(name, STRICT), parameters | metadata))


def test_error_mapping_selects_the_codes_of_the_real_driver():
    aws, azure = (driver_of(name, STRICT | {"error_mapping": name}) for name in ("aws", "azure"))
    assert aws.create("v", parameters={"iops": "1", "iopsPerGB": "1"}).code == "ABORTED"
    assert snapshot(azure, {"typo": "1"}).code == "INTERNAL"
