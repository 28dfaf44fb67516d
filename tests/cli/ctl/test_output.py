"""Table and JSON output of `mockdriver ctl`."""

from __future__ import annotations

import json
import re
import sys

import pytest

from mockdriver.cli.ctl import ctl as ctl_command
from mockdriver.cli.ctl import views
from mockdriver.control.v1 import cloud_pb2, faults_pb2, journal_pb2, state_pb2
from tests.cli.ctl.runner import ctl
from tests.cli.program import run
from tests.client.fake_control import FakeControl

Attachment = cloud_pb2.Attachment

WORKER = cloud_pb2.Instance(
    id="i-worker-1",
    type="shared-25",
    zone="region-1a",
    network_interfaces=["eni-1", "eni-2"],
    boot_disk="vol-boot",
    slots=25,
    slot_users=6,
    attachments=[
        Attachment(number=1, disk="vol-boot", state="attached", boot=True, uses_slot=True),
        Attachment(number=2, disk="vol-manual", state="attached", out_of_band=True, uses_slot=True),
        Attachment(number=3, disk="pvc-1", state="attached", uses_slot=True),
        Attachment(number=4, disk="pvc-2", state="detaching", uses_slot=True, waits_for="1.5s"),
    ],
)
UNLIMITED = cloud_pb2.Instance(id="i-9", zone="region-1a", slot_users=1)


def test_instance_list_shows_slot_usage(fake: FakeControl) -> None:
    fake.responses["ListInstances"] = cloud_pb2.ListInstancesResponse(instances=[WORKER, UNLIMITED])

    assert ctl("instances", at=fake).lines == [
        "ID          TYPE       ZONE       SLOTS       USAGE",
        "i-worker-1  shared-25  region-1a  6/25        [BNNCCO...................]",
        "i-9         -          region-1a  1/no limit  N",
    ]


def test_instance_detail_view_shows_all_fields(fake: FakeControl) -> None:
    fake.responses["GetInstance"] = WORKER

    lines = ctl("instances", "i-worker-1", at=fake).lines

    assert "network_interfaces  eni-1, eni-2" in lines
    assert "slots               6/25 [BNNCCO...................]" in lines
    assert lines[-1].split() == ["4", "pvc-2", "detaching", "false", "false", "true", "1.5s"]


@pytest.mark.parametrize(
    ("slots", "users", "shown"),
    [(2, 4, "[NN]NN"), (0, 1, "[]N"), (3, 1, "[N..]")],
)
def test_devices_over_the_limit_are_printed_after_the_slot_map(
    fake: FakeControl, slots: int, users: int, shown: str
) -> None:
    instance = cloud_pb2.Instance(id="i", slots=slots, slot_users=users)
    fake.responses["ListInstances"] = cloud_pb2.ListInstancesResponse(instances=[instance])

    assert ctl("instances", at=fake).lines[1].split()[-1] == shown


# ------------------------------------------------------------------------------------- generic view


def test_call_command_prints_any_response_as_fields_and_tables(fake: FakeControl) -> None:
    fault = faults_pb2.Fault(name="f", rpc="Probe", times=2, request={"a": "b"}, matched=3)
    fake.responses["GetFault"] = fault
    fake.responses["ListFaults"] = faults_pb2.ListFaultsResponse(
        faults=[fault, faults_pb2.Fault(name="g", cloud_api="attach", error="Throttled")]
    )
    fake.responses["ExplainFaults"] = faults_pb2.ExplainFaultsResponse(
        acts="f", verdicts=[faults_pb2.ExplainFaultsResponse.Verdict(fault="f", acts=True)]
    )

    assert ctl("call", "GetFault", "f", at=fake).lines == [
        "name     f",
        "rpc      Probe",
        "request  a=b",
        "times    2",
        "matched  3",
    ]
    assert ctl("call", "ListFaults", at=fake).lines == [
        "NAME  RPC    CLOUD API  REQUEST  TIMES  ERROR      MATCHED",
        "f     Probe  -          a=b      2      -          3",
        "g     -      attach     -        0      Throttled  0",
    ]
    assert ctl("call", "ExplainFaults", "Probe", at=fake).lines == [
        "acts  f",
        "verdicts:",
        "FAULT  ACTS",
        "f      true",
    ]


def test_empty_result_notice_goes_to_stderr(fake: FakeControl) -> None:
    result = ctl("call", "ListFaults", at=fake)

    assert (result.exit_code, result.stdout, result.stderr) == (0, "", "no results\n")
    assert ctl("call", "ListFaults", "-o", "json", at=fake).data == {"faults": []}
    assert ctl("call", "RestartDriver", at=fake).stderr == "done\n"


def test_json_uses_proto_field_names_and_numeric_integers(fake: FakeControl) -> None:
    fake.responses["GetInstance"] = WORKER

    data = ctl("instances", "i-worker-1", "-o", "json", at=fake).data

    assert (data["slots"], data["slot_users"], data["network_interfaces"]) == (
        25,
        6,
        ["eni-1", "eni-2"],
    )
    assert data["attachments"][3]["waits_for"] == "1.5s"
    assert data["attachments"][3]["out_of_band"] is False
    fake.responses["GetInstance"] = UNLIMITED
    assert "slots" not in ctl("instances", "i-9", "-o", "json", at=fake).data


UNPRINTABLE = "é \x1b[31m\u202e\x9b\U000e0001\n"


def test_json_escapes_terminal_control_characters(fake: FakeControl) -> None:
    fake.responses["ListZones"] = cloud_pb2.ListZonesResponse(
        zones=[cloud_pb2.Zone(name=UNPRINTABLE)]
    )

    text = ctl("call", "ListZones", "-o", "json", at=fake).stdout

    assert all(line.isprintable() for line in text.splitlines())
    assert json.loads(text)["zones"][0]["name"] == UNPRINTABLE


def test_table_escapes_control_characters_in_names(fake: FakeControl) -> None:
    zones = [cloud_pb2.Zone(name=name, available_gib=1) for name in ("a\nb\x1b[0m", "z")]
    fake.responses["ListZones"] = cloud_pb2.ListZonesResponse(zones=zones)

    assert ctl("call", "ListZones", at=fake).lines == [
        "NAME         AVAILABLE GIB",
        "a\\nb\\x1b[0m  1",
        "z            1",
    ]


# ------------------------------------------------------------------------------------------ calls


def publish_call(number: int = 7, code: str = "OK", message: str = "") -> journal_pb2.Call:
    call = journal_pb2.Call(
        sequence=number,
        service="Controller",
        rpc="ControllerPublishVolume",
        code=code,
        message=message,
        duration_seconds=0.0125,
        faults=["slow"],
        notes=["odd"],
        cloud_calls=[journal_pb2.CloudCall(api="attach", ids=["vol-1"], duration_seconds=0.5)],
    )
    call.start.FromJsonString("2026-01-01T10:20:30.405678Z")
    call.request.update({"volume_id": "vol-1", "node_id": "i-1", "volume_capability": {"a": [1]}})
    return call


def test_call_list_prints_one_line_per_call(fake: FakeControl) -> None:
    failed = publish_call(8, "NOT_FOUND", "no volume\nof that name")
    fake.responses["ListCalls"] = journal_pb2.ListCallsResponse(
        calls=[publish_call(), failed], total=5, forgotten=2
    )

    result = ctl("calls", at=fake)

    start = "10:20:30.405  12.5 ms  ControllerPublishVolume  i-1"
    details = "volume_id=vol-1 volume_capability={a=1}"
    violation = "[spec violation: odd]"
    assert result.lines == [
        (
            "NUMBER  START         LATENCY  RPC                      NODE  CODE       FAULTS  "
            "ERROR, REQUEST"
        ),
        f"7       {start}   OK         slow    {violation} {details}",
        f"8       {start}   NOT_FOUND  slow    [no volume\\nof that name] {violation} {details}",
    ]
    assert result.stderr.splitlines() == [
        "showing the newest 2 of 5 calls; use limit=N for more",
        "the journal has dropped 2 older calls",
        "warning: the result omits the oldest of 5 matching calls",
    ]


def test_call_detail_view_shows_all_fields(fake: FakeControl) -> None:
    fake.responses["GetCall"] = publish_call()

    lines = ctl("call", "7", at=fake).lines

    assert "rpc               ControllerPublishVolume" in lines
    assert "notes             odd" in lines
    assert lines[-1] == "attach  vol-1  0.5"


def test_follow_streams_table_rows_or_json_lines(fake: FakeControl) -> None:
    fake.responses["WatchCalls"] = [publish_call(code="RUNNING"), publish_call()]

    lines = ctl("calls", "--follow", at=fake).lines
    assert [line.split()[0] for line in lines] == ["NUMBER", "7", "7"]
    assert lines[1].index("RUNNING") == lines[2].index("OK")

    printed = ctl("calls", "--follow", "-o", "json", at=fake).lines
    assert [json.loads(line)["code"] for line in printed] == ["RUNNING", "OK"]
    assert json.loads(printed[1])["start"] == "2026-01-01T10:20:30.405678Z"
    assert json.loads(printed[1])["request"]["volume_id"] == "vol-1"


# -------------------------------------------------------------------------------- files, settings


def test_export_prints_yaml_verbatim_and_load_prints_warnings(fake: FakeControl) -> None:
    text = "# a comment\nscenario: é\n"
    fake.responses["ExportScenario"] = state_pb2.Scenario(name="é", yaml=text)
    fake.responses["LoadScenario"] = state_pb2.LoadScenarioResponse(name="x", warnings=["odd"])

    assert ctl("export", at=fake).stdout == text
    loaded = ctl("load", "x", at=fake)
    assert (loaded.stdout, loaded.stderr) == ("loaded scenario x\n", "warning: odd\n")


def test_instance_warnings_go_to_stderr(fake):
    fake.responses["AddInstance"] = cloud_pb2.Instance(id="i-1", warnings=["guessed"])

    result = ctl("--strict", "call", "AddInstance", "i-1", at=fake)

    assert (result.exit_code, "guessed" in result.stdout) == (1, False)
    assert "warning: guessed" in result.stderr


def test_last_column_is_truncated_to_terminal_width(
    monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str]
) -> None:
    monkeypatch.setattr(sys.stdout, "isatty", lambda: True, raising=False)
    monkeypatch.setenv("COLUMNS", "30")

    views.table(["A", "B"], [["short", "x" * 100]])

    assert capsys.readouterr().out.splitlines()[1] == f"short  {'x' * 22}…"


def test_options_work_before_or_after_command_and_from_environment(
    fake: FakeControl,
) -> None:
    settings = ["--endpoint", str(fake.path), "--output", "json"]
    variables = {"MOCKDRIVER_CTL_OUTPUT": "json", "MOCKDRIVER_ENDPOINT": f"unix://{fake.path}"}
    control = {"MOCKDRIVER_CONTROL_ENDPOINT": str(fake.path), "MOCKDRIVER_ENDPOINT": "/none.sock"}

    expected = {"seconds": 0.0, "stopped": False}
    assert ctl(*settings, "call", "GetClock").data == expected
    assert ctl("call", "GetClock", *settings).data == expected
    assert ctl("call", "GetClock", variables=variables).data == expected
    assert ctl("call", "GetClock", variables=control).exit_code == 0


def test_help_has_a_line_for_each_command() -> None:
    lines = run(sys.executable, "-m", "mockdriver", "ctl", "--help").stdout.splitlines()

    for name in ctl_command.commands:
        [line] = [line for line in lines if re.match(rf"  {name} ", line)]
        assert re.search(r"[^.]\.$", line), f"too long: {line}"


def test_response_without_a_list_is_not_reported_as_no_results(capsys):
    views._generic_view({"publish_context": {}})

    assert capsys.readouterr().err == "done\n"
