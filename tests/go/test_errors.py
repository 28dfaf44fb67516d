"""grpcurl receives the expected status codes and error messages."""

from __future__ import annotations

from collections.abc import Iterator
from pathlib import Path
from typing import Any

import pytest

from tests.go.go_client import GoClient, publish
from tests.serving import serving

pytestmark = pytest.mark.go

SCENARIO = """
scenario: errors
cloud:
  instance_types: {t: {slots: 1}}
  instances:
    - {id: i-1, type: t, zone: a}
    - {id: i-2, type: t, zone: a}
    - {id: i-full, type: t, zone: a, published: 1}
  disks:
    - {id: vol-1, zone: a}
    - {id: vol-there, zone: a}
"""


@pytest.fixture(scope="module")
def client(grpcurl: Path) -> Iterator[GoClient]:
    with serving(scenario=SCENARIO) as server:
        client = GoClient(grpcurl, server.path)
        client.call("Controller/ControllerPublishVolume", publish("vol-there", "i-2"))
        yield client


NO_ACCESS_TYPE = {"access_mode": {"mode": "SINGLE_NODE_WRITER"}}

PUBLISH_ERRORS: list[tuple[dict[str, Any], int, str]] = [
    (publish("", "i-1"), 3, "volume_id: is required"),
    (
        publish("vol-1", "i-1", volume_capability=NO_ACCESS_TYPE),
        3,
        "volume_capability.access_type: is required; set either mount or block",
    ),
    (publish("vol-1", "i-none"), 5, "instance 'i-none' does not exist"),
    (
        publish("vol-there", "i-1"),
        9,
        (
            "disk 'vol-there' is attached to instance 'i-2'; sharing a disk requires "
            "max_attachments above 1 and access modes that allow it"
        ),
    ),
    (publish("vol-1", "i-full"), 8, "instance 'i-full' has no free slot (1 of 1 in use)"),
]


@pytest.mark.parametrize(
    ("request_", "code", "message"), PUBLISH_ERRORS, ids=[item[2][:40] for item in PUBLISH_ERRORS]
)
def test_publish_error_has_the_spec_code_and_a_message(
    request_: dict[str, Any], code: int, message: str, client: GoClient
) -> None:
    failure = client.fail("Controller/ControllerPublishVolume", request_)

    assert (failure.code, failure.message) == (code, message)
