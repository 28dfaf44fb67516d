"""Request secrets never appear in the journal, the log or error messages."""

from __future__ import annotations

import io
import json
from collections.abc import Iterator
from contextlib import contextmanager
from typing import Any

import pytest
from google.protobuf.message import Message

from csi_spec import csi_pb2
from mockdriver.co.calling import CallResult
from mockdriver.faults.fault_model import FaultModel
from mockdriver.faults.secret_fields import SERVICE_ACCOUNT_TOKENS
from mockdriver.faults.targets import rpc_call
from mockdriver.journal import Entry
from mockdriver.journal.expectations import check_count
from mockdriver.journal.filters import CallFilter
from mockdriver.journal.log_lines import LogFormat
from mockdriver.journal.log_writer import LogWriter
from mockdriver.journal.redaction import STRIPPED
from mockdriver.runtime import VirtualRuntime
from tests.cloud.small_region import SmallRegion
from tests.driver.request_fields import KEY, SECRET, can_hold_secrets, fill_secrets
from tests.driver.small_driver import SERVICES, SmallDriver, capability, request_class

RPCS = [
    method.name
    for service in SERVICES
    for method in csi_pb2.DESCRIPTOR.services_by_name[service].methods
]


class LoggedDriver:
    """A driver whose calls are logged once in each `LogFormat`."""

    def __init__(self) -> None:
        region = SmallRegion()
        region.add_instance(slots=1)
        region.add_disk("vol")
        region.add_disk("vol-other")
        self._streams = [io.BytesIO() for _ in LogFormat]
        self._writers = [
            LogWriter(VirtualRuntime(), stream, log_format)
            for stream, log_format in zip(self._streams, LogFormat, strict=True)
        ]
        self.driver = SmallDriver(region, on_end=self._log)
        self.results: list[CallResult] = []

    def _log(self, entry: Entry) -> None:
        for writer in self._writers:
            writer.call(entry)

    @contextmanager
    def logging(self) -> Iterator[LoggedDriver]:
        """Log calls during the block, and flush the log when it ends."""
        for writer in self._writers:
            writer.start()
        try:
            yield self
        finally:
            for writer in self._writers:
                writer.close()

    def call(self, rpc: str, request: Message | bytes) -> CallResult:
        body = request if isinstance(request, bytes) else request.SerializeToString()
        result = self.driver.call_with_bytes(rpc, body)
        self.results.append(result)
        return result

    def all_output(self) -> str:
        """Return all log output, journal entries and error messages as one string."""
        output = [stream.getvalue().decode() for stream in self._streams]
        assert all(len(text.splitlines()) == len(self.results) for text in output)
        for entry in self.driver.journal.entries():
            output += [json.dumps(entry.request()), json.dumps(entry.response()), entry.message]
        return "\n".join([*output, *(result.message for result in self.results)])


def with_secrets(**fields: Any) -> csi_pb2.ControllerPublishVolumeRequest:
    """Return a request to publish `vol` on `i-1`, with secrets in every secret field."""
    request = csi_pb2.ControllerPublishVolumeRequest(
        volume_id="vol", node_id="i-1", volume_capability=capability()
    )
    fill_secrets(request)
    request.MergeFrom(csi_pb2.ControllerPublishVolumeRequest(**fields))
    return request


def mount_flags(*flags):
    return {"volume_capability": {"mount": {"mount_flags": flags}}}


def test_filters_can_match_mount_flags_but_mismatch_messages_redact_their_values():
    driver, path = SmallDriver(), "volume_capability.mount.mount_flags[*]"
    rpc, request = "ControllerPublishVolume", with_secrets(**mount_flags(f"key={SECRET}", "ro"))
    driver.faults.create(FaultModel(rpc=rpc, request={path: "rw"}, code="INTERNAL"))
    driver.call(rpc, request)
    assert check_count(driver.journal, CallFilter(request={path: f"key={SECRET}"}), 1).met
    problem = check_count(driver.journal, CallFilter(request={path: "rw"}), 1).problem
    assert f'"key={STRIPPED}", "ro"' in problem
    [verdict] = driver.faults.explain(rpc_call(rpc, request))
    assert f"key={STRIPPED}" in verdict.reason


def test_secret_fixture_covers_every_rpc_with_secret_fields() -> None:
    planted = {rpc for rpc in RPCS if fill_secrets(request_class(rpc)())}
    marked = {
        rpc for rpc in RPCS if any(map(can_hold_secrets, request_class(rpc).DESCRIPTOR.fields))
    }
    assert planted == marked
    assert {"CreateVolume", "ControllerPublishVolume", "NodePublishVolume"} <= planted


@pytest.mark.parametrize("rpc", RPCS)
def test_no_rpc_leaks_a_secret(rpc: str) -> None:
    request = request_class(rpc)()
    planted = fill_secrets(request)
    with LoggedDriver().logging() as logged:
        logged.call(rpc, request)
    output = logged.all_output()
    assert SECRET not in output
    assert (KEY in output) == bool(planted)
    assert (STRIPPED in output) == bool(planted)


@pytest.mark.parametrize(
    ("code", "fields"),
    [
        ("OK", {}),
        ("NOT_FOUND", {"volume_id": "vol-unknown"}),
        ("NOT_FOUND", {"node_id": "i-unknown"}),
        ("INVALID_ARGUMENT", {"secrets": {"long": SECRET * 1000}}),
        ("OK", {"volume_context": {SERVICE_ACCOUNT_TOKENS: SECRET * 1000}}),
        ("OK", {"secrets": {SERVICE_ACCOUNT_TOKENS: SECRET * 20_000}}),
        ("OK", mount_flags(f"password={SECRET}", f"ro,user=a,pass=b,{SECRET}")),
        ("INVALID_ARGUMENT", mount_flags(f"password={SECRET * 1000}")),
        ("INVALID_ARGUMENT", {"node_id": "i" * 300}),
    ],
)
def test_publish_leaks_no_secret_on_success_or_error(code: str, fields: dict[str, Any]) -> None:
    with LoggedDriver().logging() as logged:
        result = logged.call("ControllerPublishVolume", with_secrets(**fields))
    assert result.code == code
    output = logged.all_output()
    assert SECRET not in output
    assert output.count(STRIPPED) >= 6


def test_internal_error_does_not_log_secrets(
    monkeypatch: pytest.MonkeyPatch, caplog: pytest.LogCaptureFixture
) -> None:
    with LoggedDriver().logging() as logged:
        monkeypatch.setattr(logged.driver.region.cloud.api, "attach", None)
        assert logged.call("ControllerPublishVolume", with_secrets()).code == "INTERNAL"
    assert "TypeError" in caplog.text
    assert SECRET not in caplog.text
    assert SECRET not in logged.all_output()
