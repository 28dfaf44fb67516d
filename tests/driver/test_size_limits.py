"""Size limits of all request fields, derived from csi.proto independently of the driver.

CSI spec, "Size Limits": 128 bytes for a string and 4 KiB for a map, unless a field overrides it.
"""

from __future__ import annotations

from pathlib import Path

import pytest

from tests.driver.request_fields import LIMITED_FIELDS, LimitedField, complete_request
from tests.driver.small_node import SmallNode


def call_with_size(field_case: LimitedField, size: int, directory: Path) -> tuple[str, str]:
    request = complete_request(field_case.rpc)
    field_case.fill(request, size)
    result = SmallNode(directory).call(field_case.rpc, request)
    return result.code, result.message


@pytest.mark.parametrize("field_case", LIMITED_FIELDS, ids=str)
def test_field_at_its_size_limit_passes_the_size_check(
    field_case: LimitedField, tmp_path: Path
) -> None:
    code, message = call_with_size(field_case, field_case.limit, tmp_path)
    assert "but the limit is" not in message
    assert code not in {"UNKNOWN", "INTERNAL"}


@pytest.mark.parametrize("field_case", LIMITED_FIELDS, ids=str)
def test_field_one_byte_over_its_limit_is_named_in_the_error(
    field_case: LimitedField, tmp_path: Path
) -> None:
    code, message = call_with_size(field_case, field_case.limit + 1, tmp_path)
    assert code == "INVALID_ARGUMENT"
    assert message.startswith(f"{field_case.path}: has {field_case.limit + 1} bytes")
    assert f"the limit is {field_case.limit}" in message
    assert len(message) < 500


def test_generated_size_limit_cases_include_the_limits_in_the_csi_spec() -> None:
    found = {str(field_case): field_case.limit for field_case in LIMITED_FIELDS}
    assert found["CreateVolume-name"] == 128
    assert found["CreateVolume-volume_capabilities[0].mount.mount_flags"] == 4096
    assert found["CreateVolume-accessibility_requirements.preferred[0].segments"] == 4096
    assert found["CreateVolume-volume_content_source.snapshot.snapshot_id"] == 128
    assert found["ControllerPublishVolume-node_id"] == 256
    assert found["NodeStageVolume-secrets"] == 4096
    assert found["NodePublishVolume-target_path"] == 4096
    assert found["NodeGetVolumeStats-staging_target_path"] == 4096
    assert found["ListVolumes-starting_token"] == 128
    assert len(found) > 60
