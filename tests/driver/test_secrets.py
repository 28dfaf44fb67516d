"""No secret of a request comes out again: not in the journal, the log, or an answer's message."""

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
from mockdriver.faults.field_paths import SERVICE_ACCOUNT_TOKENS
from mockdriver.faults.targets import rpc_call
from mockdriver.journal import Entry
from mockdriver.journal.expectations import check_count
from mockdriver.journal.filters import CallFilter
from mockdriver.journal.log_lines import LogFormat
from mockdriver.journal.log_writer import LogWriter
from mockdriver.journal.redaction import STRIPPED
from mockdriver.runtime import VirtualRuntime
from tests.cloud.small_region import SmallRegion
from tests.driver.small_driver import SERVICES, SmallDriver, capability, request_class

SECRET = "hunter2"
KEY = "kept-key"
RPCS = [
    method.name
    for service in SERVICES
    for method in csi_pb2.DESCRIPTOR.services_by_name[service].methods
]


def has_place_for_secrets(field: Any) -> bool:
    """Tell whether a field is marked as secret, or can hold tokens of service accounts."""
    marked = bool(field.GetOptions().Extensions[csi_pb2.csi_secret])
    return marked or field.name == "volume_context"


def plant(message: Message) -> int:
    """Put secrets wherever a message has a place for them, at any depth; return how many."""
    planted = 0
    for field in message.DESCRIPTOR.fields:
        value: Any = getattr(message, field.name)
        if field.name == "volume_context":
            value.update({SERVICE_ACCOUNT_TOKENS: json.dumps({"": {"token": SECRET}}), KEY: "x"})
            planted += 1
        elif has_place_for_secrets(field):
            value.update({KEY: SECRET, "password": SECRET * 3})
            planted += 1
        elif field.message_type is not None and not field.message_type.GetOptions().map_entry:
            inner = getattr(csi_pb2, field.message_type.name, None)
            if inner is not None and (count := plant(filled := inner())):
                (value.append if field.is_repeated else value.MergeFrom)(filled)
                planted += count
    return planted


class LoggedDriver:
    """A driver whose calls are logged in both formats."""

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
        self.answers: list[CallResult] = []

    def _log(self, entry: Entry) -> None:
        for writer in self._writers:
            writer.call(entry)

    @contextmanager
    def logging(self) -> Iterator[LoggedDriver]:
        """Write the log for the length of the block; it is complete at the end."""
        for writer in self._writers:
            writer.start()
        try:
            yield self
        finally:
            for writer in self._writers:
                writer.close()

    def call(self, rpc: str, request: Message | bytes) -> CallResult:
        body = request if isinstance(request, bytes) else request.SerializeToString()
        answer = self.driver.call_with_bytes(rpc, body)
        self.answers.append(answer)
        return answer

    def everything_said(self) -> str:
        """Return all that anybody can read of the calls."""
        said = [stream.getvalue().decode() for stream in self._streams]
        assert all(len(text.splitlines()) == len(self.answers) for text in said)
        for entry in self.driver.journal.entries():
            said += [json.dumps(entry.request()), json.dumps(entry.response()), entry.message]
        return "\n".join([*said, *(answer.message for answer in self.answers)])


def with_secrets(**fields: Any) -> csi_pb2.ControllerPublishVolumeRequest:
    """Return a publish of `vol` on `i-1` that has secrets in both places."""
    request = csi_pb2.ControllerPublishVolumeRequest(
        volume_id="vol", node_id="i-1", volume_capability=capability()
    )
    plant(request)
    request.MergeFrom(csi_pb2.ControllerPublishVolumeRequest(**fields))
    return request


def mount_flags(*flags):
    return {"volume_capability": {"mount": {"mount_flags": flags}}}


def test_mount_flags_can_be_matched_but_mismatches_hide_their_values():
    driver, path = SmallDriver(), "volume_capability.mount.mount_flags[*]"
    rpc, request = "ControllerPublishVolume", with_secrets(**mount_flags(f"key={SECRET}", "ro"))
    driver.faults.create(FaultModel(rpc=rpc, request={path: "rw"}, code="INTERNAL"))
    driver.call(rpc, request)
    assert check_count(driver.journal, CallFilter(request={path: f"key={SECRET}"}), 1).met
    problem = check_count(driver.journal, CallFilter(request={path: "rw"}), 1).problem
    assert f'"key={STRIPPED}", "ro"' in problem
    [verdict] = driver.faults.explain(rpc_call(rpc, request))
    assert f"key={STRIPPED}" in verdict.reason


def test_every_secret_field_of_a_request_is_planted() -> None:
    planted = {rpc for rpc in RPCS if plant(request_class(rpc)())}
    marked = {
        rpc for rpc in RPCS if any(map(has_place_for_secrets, request_class(rpc).DESCRIPTOR.fields))
    }
    assert planted == marked
    assert {"CreateVolume", "ControllerPublishVolume", "NodePublishVolume"} <= planted


@pytest.mark.parametrize("rpc", RPCS)
def test_no_rpc_tells_a_secret_built_or_not(rpc: str) -> None:
    request = request_class(rpc)()
    planted = plant(request)
    with LoggedDriver().logging() as logged:
        logged.call(rpc, request)
    said = logged.everything_said()
    assert SECRET not in said
    assert (KEY in said) == bool(planted)
    assert (STRIPPED in said) == bool(planted)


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
def test_no_answer_of_a_publish_tells_a_secret(code: str, fields: dict[str, Any]) -> None:
    with LoggedDriver().logging() as logged:
        answer = logged.call("ControllerPublishVolume", with_secrets(**fields))
    assert answer.code == code
    said = logged.everything_said()
    assert SECRET not in said
    assert said.count(STRIPPED) >= 6


def test_a_bug_of_ours_does_not_log_the_request(
    monkeypatch: pytest.MonkeyPatch, caplog: pytest.LogCaptureFixture
) -> None:
    with LoggedDriver().logging() as logged:
        monkeypatch.setattr(logged.driver.region.cloud.api, "attach", None)
        assert logged.call("ControllerPublishVolume", with_secrets()).code == "INTERNAL"
    assert "AttributeError" in caplog.text
    assert SECRET not in caplog.text
    assert SECRET not in logged.everything_said()
