"""Go programs can parse the log lines of `--log-format kubernetes-e2e`.

The checker, tools/go/e2e-lines, compares each line with encoding/json's output for the same call.
It also parses the line as Kubernetes' e2e suite does, and decodes it into the CSI types.
"""

from __future__ import annotations

import subprocess
from collections.abc import Iterable
from pathlib import Path
from random import Random

import grpc
import pytest
from google.protobuf.message import Message

from csi_spec import csi_pb2
from mockdriver.driver.rpcs import RPCS
from mockdriver.endpoint import grpc_target
from mockdriver.journal import Entry
from mockdriver.journal.log_lines import LogFormat, call_line
from tests.conftest import Serve
from tests.go.recorded_calls import SCENARIO, Recorder, SentCall, make_calls
from tests.journal.small_journal import SmallJournal
from tests.random_messages import fill
from tests.requests import publish
from tests.serving import ServerHandle
from tools.go_programs import program

pytestmark = pytest.mark.go


def line_of(entry: Entry) -> str:
    return call_line(entry, LogFormat.KUBERNETES_E2E, 0)


@pytest.fixture(scope="module")
def checker() -> Path:
    return program("e2e-lines")


def run_checker(checker: Path, sent: Iterable[SentCall], lines: Iterable[str]) -> str:
    """Return the checker's output for these calls and their log lines."""
    text = "\n".join(call.input(line) for call, line in zip(sent, lines, strict=True))
    result = subprocess.run([checker], input=text, capture_output=True, text=True, check=False)
    assert result.stderr == ""
    return result.stdout


# ----------------------------------------------------------------------------- running server


def call_lines(server: ServerHandle) -> list[str]:
    """Stop the server and return the log lines of its calls."""
    assert server.stop() == 0
    return [line for line in server.log().split("\n") if "gRPCCall:" in line]


def test_go_parses_the_log_line_of_every_rpc(checker: Path, serve: Serve) -> None:
    server = serve("--log-format", "kubernetes-e2e", scenario=SCENARIO)
    with grpc.insecure_channel(grpc_target(server.path)) as channel:
        recorder = Recorder(channel)
        make_calls(recorder, server.directory)
    sent = recorder.sent

    succeeded = {call.method.rpartition("/")[2] for call in sent if call.code == 0}
    assert succeeded == {rpc.name for rpc in RPCS}
    assert {call.code for call in sent} >= {0, 3, 5}
    assert run_checker(checker, sent, call_lines(server)) == f"{len(sent)} lines are right\n"


# -------------------------------------------------------------------------- random messages


def methods() -> list[tuple[str, str]]:
    """Return the service and name of every unary CSI RPC."""
    return [
        (service.name, method.name)
        for service in csi_pb2.DESCRIPTOR.services_by_name.values()
        for method in service.methods
        if not method.server_streaming
    ]


def recorded(service: str, rpc: str, request: Message, response: Message) -> Entry:
    small = SmallJournal()
    return small.end(small.begin(request, rpc, service=service), response=response)


def test_go_parses_randomly_filled_messages(checker: Path) -> None:
    sent, lines = [], []
    for service, rpc in methods():
        for seed in range(20):
            random = Random(f"{rpc} {seed}")
            request = fill(getattr(csi_pb2, f"{rpc}Request")(), random)
            response = fill(getattr(csi_pb2, f"{rpc}Response")(), random)
            lines.append(line_of(recorded(service, rpc, request, response)))
            sent.append(
                SentCall(
                    f"/csi.v1.{service}/{rpc}",
                    request.SerializeToString(),
                    response.SerializeToString(),
                )
            )

    assert run_checker(checker, sent, lines) == f"{len(sent)} lines are right\n"
    assert len({line.partition('"Request"')[0] for line in lines}) == len(methods())


@pytest.mark.parametrize("code", [code for code in grpc.StatusCode if code.value[0] > 0])
@pytest.mark.parametrize("message", ["", "no <such> disk: 'vol-1'\n"])
def test_go_parses_error_codes_and_messages(
    checker: Path, code: grpc.StatusCode, message: str
) -> None:
    small = SmallJournal()
    number = code.value[0]
    entry = small.end(small.begin(b""), code.name, number=number, message=message)
    sent = SentCall("/csi.v1.Controller/DeleteVolume", b"", code=number, message=message)

    assert run_checker(checker, [sent], [line_of(entry)]) == "1 lines are right\n"


# -------------------------------------------------------------------- the checker itself

VALID_LINE = (
    'gRPCCall: {"Method":"/csi.v1.Controller/ControllerPublishVolume","Request":{"volume_id":"v",'
    '"volume_capability":{"AccessType":{"Mount":{}},"access_mode":{"mode":1}}},'
    '"Response":{},"Error":"","FullError":null}'
)


@pytest.mark.parametrize(
    ("right", "wrong"),
    [
        ("gRPCCall", "call"),
        ("volume_id", "volumeId"),
        ('"v"', '"w"'),
        ("AccessType", "access_type"),
        ('{"AccessType":{"Mount":{}},', '{"mount":{},'),
        ("Mount", "Block"),
        ('"mode":1', '"mode":"SINGLE_NODE_WRITER"'),
        ('"mode":1', '"mode":2'),
        ('{"volume_id"', '{"readonly":false,"volume_id"'),
        ('"Response":{}', '"Response":null'),
        ('"Error":""', '"Error":"none"'),
        ('"FullError":null', '"FullError":{"code":5}'),
        ("ControllerPublishVolume", "ControllerUnpublishVolume"),
    ],
)
def test_go_log_checker_rejects_an_incorrect_log_line(
    checker: Path, right: str, wrong: str
) -> None:
    assert right in VALID_LINE
    request = publish("v", "")
    sent = SentCall("/csi.v1.Controller/ControllerPublishVolume", request.SerializeToString())

    assert run_checker(checker, [sent], [VALID_LINE]) == "1 lines are right\n"
    output = run_checker(checker, [sent], [VALID_LINE.replace(right, wrong)])
    assert output.endswith("\n0 lines are right\n")
    assert output.startswith(f"{sent.method}: as it would be written")
