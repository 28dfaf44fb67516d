"""Each check passes against a correct driver, and fails against a driver that breaks its rule."""

import base64
import json
from threading import Event
from urllib.parse import quote
from xml.etree import ElementTree

import pytest
from google.rpc import status_pb2

from csi_spec import csi_pb2
from mockdriver.conformance import default_checks
from mockdriver.conformance.requirements import REQUIREMENTS
from tests.conformance.stub_driver import (
    CONTROLLER,
    TOPOLOGY,
    StubDriver,
    capabilities,
    check,
    invoke,
    refuse,
    reply,
    services,
    volumes,
)
from tests.waiting import with_short_deadline

RPCS = [name for name in vars(StubDriver) if name[0].isupper()]
MOVED = TOPOLOGY | {"example.com/zone": "b"}
DETAILS = status_pb2.Status(details=[{"type_url": "example.com/Info"}]).SerializeToString()


def hang(call):
    ended = Event()
    if call.context.add_callback(ended.set):
        ended.wait()
    return {}


def lookup(respond):
    return {"ControllerGetNodeInfo": respond}


def topology(segments):
    return lookup(reply(accessible_topology={"segments": segments}))


def without(capability):
    remaining = [name for name in CONTROLLER if name != capability]
    return {"ControllerGetCapabilities": lambda call: capabilities(*remaining)}


def unflagged(call):
    return not call.request.controller_get_node_info


def published(call):
    return len(call.driver.attached) > 1


def full(call):
    return len(call.driver.attached) == 4


def unknown(call):
    return call.request.node_id not in {"", "n"}


def omits(index, when):
    """Return an override that omits the attached volume at `index` from `published_volumes`.

    It applies only to the calls for which `when(call)` is true.
    """

    def respond(call):
        others = [name for at, name in enumerate(call.driver.attached) if at != index]
        return reply(when, published_volumes=volumes(*others))(call)

    return respond


def lags(call):
    """Simulate a stale read, in which ControllerGetNodeInfo lists an unpublished volume.

    Only the eighth call is stale. It is the third lookup after the unpublish.
    """
    return reply(lambda call: call.number == 8, published_volumes=volumes(*call.driver.disks))(call)


BROKEN = [
    (
        "controller-service",
        "fail",
        {"GetPluginCapabilities": reply(**services("VOLUME_ACCESSIBILITY_CONSTRAINTS"))},
    ),
    ("concurrent-lookups", "fail", lookup(refuse("NOT_FOUND", lambda call: call.number > 11))),
    ("needs-controller", "fail", without("GET_NODE_INFO")),
    ("needs-publish", "fail", without("PUBLISH_UNPUBLISH_VOLUME")),
    ("node-capability", "warn", {"NodeGetCapabilities": reply(capabilities=[])}),
    ("node-id", "fail", {"NodeGetInfo": reply(node_id="")}),
    ("node-id", "fail", {"NodeGetInfo": reply(node_id="é" * 129)}),
    ("node-id", "fail", {"NodeGetInfo": refuse("INTERNAL")}),
    ("short-node-id", "warn", {"NodeGetInfo": reply(node_id="n" * 129)}),
    ("same-node-id", "fail", {"NodeGetInfo": reply(unflagged, node_id="other")}),
    ("old-flow", "warn", {"NodeGetInfo": reply(max_volumes_per_node=0)}),
    ("lookup", "fail", lookup(refuse("UNIMPLEMENTED"))),
    ("lookup", "fail", lookup(refuse("INTERNAL", published))),
    ("idempotent", "fail", lookup(refuse("ALREADY_EXISTS", lambda call: call.number == 2))),
    ("idempotent", "fail", lookup(reply(lambda call: call.number == 2, max_volumes_per_node=5))),
    ("idempotent", "fail", lookup(reply(published, accessible_topology={"segments": MOVED}))),
    ("limit-sign", "fail", lookup(reply(max_volumes_per_node=-1))),
    ("limit-sign", "fail", {"NodeGetInfo": reply(unflagged, max_volumes_per_node=-1)}),
    ("limit-range", "warn", lookup(reply(max_volumes_per_node=2**31))),
    ("limit-range", "warn", lookup(reply(published_volumes=volumes(*"abcde")))),
    ("topology-capability", "fail", {"GetPluginCapabilities": reply(capabilities=[])}),
    *(
        ("topology-syntax", "fail", topology(segments))
        for segments in (
            {"zone": "a b"},
            {"zone": ""},
            {"zone": "a\n"},
            {"zone": "a" * 64},
            {"zone": "a", "Zone": "a"},
            {"Example.com/zone": "a"},
            {"a..b/zone": "a"},
            {"a" * 64 + "/zone": "a"},
            {"/zone": "a"},
            {"a/b/zone": "a"},
        )
    ),
    ("one-prefix", "warn", topology({"a.com/zone": "a", "b.com/zone": "a"})),
    ("same-keys", "fail", topology({"example.com/zone": "a"})),
    ("same-keys", "fail", topology({})),
    ("same-values", "warn", topology(MOVED)),
    ("volume-ids", "fail", lookup(reply(published_volumes=volumes("")))),
    ("volume-ids", "fail", lookup(reply(published_volumes=volumes("v" * 129)))),
    ("no-duplicates", "warn", lookup(reply(published, published_volumes=volumes("a", "a")))),
    ("empty-id", "fail", lookup(refuse("NOT_FOUND", lambda call: not call.request.node_id))),
    ("unknown-node", "fail", lookup(refuse("INTERNAL", unknown))),
    ("unknown-node", "fail", lookup(lambda call: {} if unknown(call) else call.normal())),
    ("error-format", "warn", lookup(refuse("NOT_FOUND", unknown, message=""))),
    *(
        ("error-format", "warn", lookup(refuse("NOT_FOUND", unknown, trailers=trailers)))
        for trailers in ([("grpc-status-details-bin", data)] for data in (DETAILS, b"\xff"))
    ),
    ("test-volumes", "fail", {"ControllerPublishVolume": refuse("INTERNAL")}),
    ("same-volume-id", "fail", lookup(reply(published, published_volumes=volumes("alias")))),
    ("listed", "warn", lookup(reply(published_volumes=volumes("boot")))),
    ("listed", "warn", lookup(omits(0, published))),
    ("listed", "warn", lookup(omits(3, full))),
    ("limit-is-total", "fail", lookup(reply(published, max_volumes_per_node=3))),
    ("unlisted", "fail", lookup(lags)),
    ("limit-fits", "fail", lookup(reply(published_volumes=[]))),
    ("limit-tight", "warn", lookup(reply(max_volumes_per_node=3))),
    ("exhausted-code", "fail", {"ControllerPublishVolume": refuse("INTERNAL", full)}),
    ("cleanup", "fail", {"DeleteVolume": refuse("INTERNAL")}),
]


def test_correct_driver_passes_every_check(stub):
    driver = stub()
    result = check(driver.endpoint, "--fill=9")

    assert {line["status"] for line in result.checks.values()} == {"pass"}
    assert (result.exit_code, list(result.checks)) == (0, list(REQUIREMENTS))
    assert result.stderr.startswith('Node "n" must be idle: this run attaches up to 9 volumes')
    assert (list(driver.disks), driver.attached) == (["boot", "precious"], ["boot"])


@pytest.mark.parametrize(("name", "status", "overrides"), BROKEN, ids=[row[0] for row in BROKEN])
def test_broken_driver_is_detected(stub, name, status, overrides):
    result = check(stub(**overrides).endpoint, "--fill=9")

    assert result.problems.get(name) == status
    assert result.exit_code == int("fail" in result.problems.values())


def test_slow_controller_get_node_info_is_reported_as_a_warning(stub, monkeypatch):
    monkeypatch.setattr(default_checks, "SLOW_LOOKUP_SECONDS", 0)

    assert check(stub().endpoint).problems == {"latency": "warn"}


def test_every_conformance_check_is_tested_with_a_broken_driver():
    assert {name for name, _, _ in BROKEN} | {"latency"} == set(REQUIREMENTS)


def test_conformance_makes_only_read_only_calls_by_default(stub):
    driver = stub()

    assert check(driver.endpoint).exit_code == 0
    assert [rpc for rpc in driver.counts if "Get" not in rpc] == []


def test_node_id_option_makes_the_node_endpoint_unnecessary(stub):
    driver = stub()
    result = check(driver.endpoint, "--node-id", "n", "--attach")

    assert (result.exit_code, result.checks["unlisted"]["status"]) == (0, "pass")
    assert result.checks["same-keys"]["observed"] == "requires --node-endpoint"
    assert (driver.counts["NodeGetInfo"], driver.counts["CreateVolume"]) == (0, 1)


def test_controller_get_node_info_flag_is_not_sent_without_the_node_capability(stub):
    driver = stub(NodeGetCapabilities=reply(capabilities=[]))

    assert check(driver.endpoint).problems == {"node-capability": "warn"}
    assert csi_pb2.NodeGetInfoRequest(controller_get_node_info=True) not in driver.requests


def test_node_and_controller_topology_keys_are_not_compared_if_the_node_has_no_credentials(stub):
    result = check(stub(NodeGetInfo=refuse("UNAUTHENTICATED", unflagged)).endpoint)

    assert (result.exit_code, result.checks["same-keys"]["status"]) == (0, "skip")


def test_driver_may_omit_published_volumes_and_subtract_disks_from_its_limit(stub):
    driver = stub(**lookup(reply(max_volumes_per_node=3, published_volumes=[])))
    result = check(driver.endpoint, "--fill=9")

    assert (result.problems, result.checks["limit-tight"]["status"]) == ({}, "pass")


def test_fill_option_caps_the_number_of_test_volumes(stub):
    driver = stub()
    result = check(driver.endpoint, "--fill=2")

    assert driver.counts["CreateVolume"] == 2
    assert result.checks["limit-fits"]["observed"].endswith("requires --fill 4")


def test_max_id_bytes_option_allows_longer_ids(stub):
    driver = stub(
        NodeGetInfo=reply(node_id="n" * 200), **lookup(reply(published_volumes=volumes("v" * 200)))
    )

    assert check(driver.endpoint, "--max-id-bytes=200", "--unknown-node-id=x").problems == {}


def test_conformance_exits_with_2_if_the_driver_lacks_kep_6011(stub, tmp_path):
    driver = stub(NodeGetCapabilities=reply(capabilities=[]), **without("GET_NODE_INFO"))
    result = invoke(driver.endpoint, "--fill=9", "--junit", tmp_path / "junit.xml")

    assert (result.exit_code, result.stdout) == (2, "")
    assert "nothing could be checked: the driver has no GET_NODE_INFO" in result.stderr
    assert ElementTree.parse(tmp_path / "junit.xml").getroot().get("errors") == "1"


def test_conformance_exits_with_2_if_the_driver_is_unreachable(tmp_path):
    result = invoke(tmp_path / "no.sock")

    assert result.exit_code == 2
    assert "ControllerGetCapabilities: UNAVAILABLE" in result.stderr


def test_text_and_junit_reports_show_the_requirement_and_observed_values(stub, tmp_path):
    driver = stub(**lookup(reply(max_volumes_per_node=-1)))
    result = invoke(driver.endpoint, "--junit", tmp_path / "junit.xml")

    requirement = "max_volumes_per_node is not negative (CSI ControllerGetNodeInfo)"
    observed = "ControllerGetNodeInfo reports -1"
    assert f"FAIL  limit-sign: {requirement}\n      {observed}\n" in result.stdout
    assert result.stdout.endswith("23 pass, 0 warn, 1 fail, 9 skip\n")
    (failure,) = ElementTree.parse(tmp_path / "junit.xml").iter("failure")
    assert failure.text == f"{requirement}: {observed}"


@pytest.mark.parametrize("rpc", RPCS)
@pytest.mark.parametrize("respond", [lambda call: b"\x0a\x05\xff", lambda call: 1 / 0])
def test_malformed_response_or_driver_exception_is_reported(stub, rpc, respond):
    result = check(stub(**{rpc: respond}).endpoint, "--fill=9")

    assert result.exit_code == (2 if rpc.endswith("GetCapabilities") else 1)
    assert f"{rpc}: " in result.output


@pytest.mark.extended_except("ControllerGetNodeInfo")
@pytest.mark.slow
@pytest.mark.parametrize("rpc", ["NodeGetCapabilities", "ControllerGetNodeInfo", "CreateVolume"])
def test_hanging_call_times_out(stub, rpc):
    def time_out(seconds):
        result = check(stub(**{rpc: hang}).endpoint, "--attach", f"--timeout={seconds}s")
        assert result.exit_code in {1, 2}
        assert f"{rpc}: DEADLINE_EXCEEDED" in result.output

    with_short_deadline(time_out)


def test_no_volume_is_created_if_list_volumes_pagination_never_ends(stub):
    driver = stub(ListVolumes=lambda call: {"next_token": "again"})

    assert check(driver.endpoint, "--attach").problems == {"test-volumes": "fail"}
    assert driver.counts["CreateVolume"] == 0


@pytest.mark.parametrize(
    ("existing", "overrides"), [("precious", {}), ("boot", without("LIST_VOLUMES"))]
)
def test_existing_volume_returned_by_create_volume_is_not_modified(stub, existing, overrides):
    driver = stub(CreateVolume=reply(volume={"volume_id": existing}), **overrides)
    result = check(driver.endpoint, "--fill=9")

    assert [r for r in driver.requests if hasattr(r, "volume_id")] == []
    assert f'"{existing}" is an existing volume' in result.checks["test-volumes"]["observed"]
    assert f"Volume {list(driver.disks.values())[-1]} (ID unknown) may remain" in result.stderr


@pytest.mark.parametrize(("flag", "size"), [("--attach", 1 << 30), ("--fill=9", 0)])
def test_possibly_preexisting_volume_is_not_deleted_without_list_volumes(stub, flag, size):
    volume = {"volume_id": "precious", "capacity_bytes": size}
    driver = stub(CreateVolume=reply(volume=volume), **without("LIST_VOLUMES"))

    assert check(driver.endpoint, flag).problems == {"test-volumes": "fail", "cleanup": "fail"}
    assert (driver.counts["DeleteVolume"], driver.attached) == (0, ["boot"])


def test_volume_is_reported_as_leftover_if_create_volume_returns_a_wrong_id(stub):
    driver = stub(CreateVolume=reply(volume={"volume_id": "wrong"}))
    (leftover,) = check(driver.endpoint, "--attach").checks["cleanup"]["may_remain"]

    assert leftover["name"] == list(driver.disks.values())[-1]


SECRET = 'hunter2/"pässword"\nsecond line'
ECHOES = {
    "raw": SECRET,
    "truncated": SECRET[:12],
    "at the cutoff": "x" * 293 + SECRET,
    "json": json.dumps(SECRET),
    "url": quote(SECRET),
    "base64": base64.b64encode(SECRET.encode()).decode(),
    "request": str(csi_pb2.DeleteVolumeRequest(secrets={"key": SECRET})),
}


@pytest.mark.parametrize("echo", ECHOES.values(), ids=ECHOES)
@pytest.mark.parametrize("output", ["text", "json"])
def test_secret_echoed_by_the_driver_is_redacted(stub, tmp_path, echo, output):
    (tmp_path / "secrets").write_text(json.dumps({"key": SECRET}))
    driver = stub(
        DeleteVolume=refuse("INTERNAL", message=echo),
        **lookup(reply(published, published_volumes=volumes(echo))),
    )
    flags = ("--secrets", tmp_path / "secrets", "--junit", tmp_path / "junit.xml")
    result = invoke(driver.endpoint, "--attach", f"--output={output}", *flags)

    everything = result.output + (tmp_path / "junit.xml").read_text()
    assert "***" in result.stderr
    assert [
        part for part in ("hunter", "ssword", "second line", "aHVudG") if part in everything
    ] == []
    assert {r.secrets["key"] for r in driver.requests if hasattr(r, "secrets")} == {SECRET}


@pytest.mark.parametrize(
    "content",
    [b"key: [hunter2", b"hunter2", b"key: [hunter2]", b"\xffhunter2", b'{"a": "\\ud800"}'],
)
def test_error_for_an_invalid_secrets_file_omits_its_content(tmp_path, content):
    (tmp_path / "secrets").write_bytes(content)
    result = invoke(tmp_path / "no.sock", "--secrets", tmp_path / "secrets")

    assert (result.exit_code, "hunter2" in result.output) == (2, False)
    assert "must be a YAML or JSON map of strings" in result.stderr


def test_volume_options_reach_the_driver(stub):
    driver = stub()
    check(driver.endpoint, "--attach", "--parameter=a=b=c", "--volume-gib=2", "--access-type=block")

    (create,) = (r for r in driver.requests if isinstance(r, csi_pb2.CreateVolumeRequest))
    (publish,) = (r for r in driver.requests if hasattr(r, "volume_context"))
    assert (create.parameters, create.capacity_range.required_bytes) == ({"a": "b=c"}, 2 << 30)
    assert create.accessibility_requirements.requisite[0].segments == TOPOLOGY
    assert publish.volume_capability.HasField("block")
    assert publish.volume_context == {"k": "v"}


@pytest.mark.parametrize(
    ("flags", "message"),
    [
        (("--node-id", "n", "--node-endpoint=/no.sock"), "exactly one of"),
        (("--node-id", ""), "must be 1 to 256 bytes"),
        (("--parameter=type",), "must be KEY=VALUE"),
        (("--timeout=0s",), "must be greater than zero"),
        (("--junit=/dev/null/junit.xml",), "cannot write"),
    ],
)
def test_invalid_option_is_rejected_before_any_call(stub, flags, message):
    driver = stub()
    result = invoke(driver.endpoint, *flags)

    assert (result.exit_code, driver.requests) == (2, [])
    assert message in result.stderr
