"""Encoding of google.rpc error details."""

from __future__ import annotations

from typing import Any

import pytest

from mockdriver.faults.error_details import detail_problem, detail_types, status_bytes
from tests.faults.calls import decode_status

EXAMPLES: dict[str, dict[str, Any]] = {
    "RetryInfo": {"retryDelay": "1.5s"},
    "DebugInfo": {"stack_entries": ["a", "b"], "detail": "c"},
    "QuotaFailure": {"violations": [{"subject": "s", "quotaValue": "5", "futureQuotaValue": 0}]},
    "ErrorInfo": {"reason": "FULL", "domain": "d", "metadata": {"zone": "z"}},
    "PreconditionFailure": {"violations": [{"type": "t", "subject": "s", "description": "d"}]},
    "BadRequest": {
        "fieldViolations": [{"field": "f", "localizedMessage": {"locale": "de", "message": "m"}}]
    },
    "RequestInfo": {"requestId": "r", "serving_data": "s"},
    "ResourceInfo": {"resourceType": "t", "resourceName": "n", "owner": "o", "description": "d"},
    "Help": {"links": [{"description": "d", "url": "u"}]},
    "LocalizedMessage": {"locale": "en", "message": "m"},
}


@pytest.mark.parametrize("kind", detail_types())
def test_every_detail_type_can_be_specified_as_json(kind: str) -> None:
    detail = {"@type": kind, **EXAMPLES[kind.removeprefix("google.rpc.")]}
    assert detail_problem(detail) is None
    status = decode_status(status_bytes(8, "full", [detail]))
    assert (status["code"], status["message"]) == (8, "full")
    assert status["details"] == [{**status["details"][0], "@type": f"type.googleapis.com/{kind}"}]
    assert len(status["details"][0]) > 1


def test_details_serialize_as_a_google_rpc_status() -> None:
    # The expected bytes follow status.proto and error_details.proto, without a protobuf library.
    assert status_bytes(14, "m", [{"@type": "google.rpc.RetryInfo", "retryDelay": "3s"}]) == (
        b"\x08\x0e\x12\x01m\x1a\x30"
        b"\x0a\x28type.googleapis.com/google.rpc.RetryInfo\x12\x04\x0a\x02\x08\x03"
    )
