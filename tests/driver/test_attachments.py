"""A stage with `attach_on_stage` gets the same responses and verdicts as a publish."""

import re
from functools import partial

import pytest

from tests.driver.scenario_driver import ScenarioDriver
from tests.driver.small_driver import ImpatientPeer, Peer, capability, request_class

ONE, MANY = "SINGLE_NODE_WRITER", "MULTI_NODE_MULTI_WRITER"
REFUSED, FULL = "FAILED_PRECONDITION", "RESOURCE_EXHAUSTED"


class Orchestrator(ScenarioDriver):
    def __init__(self, stages, directory, driver=None, **cloud):
        super().__init__(
            {"attach_on_stage": stages, **(driver or {})},
            instance_types={"t": {"slots": 1}},
            instances=[
                {"id": "i-1", "type": "t"},
                {"id": "i-2", "boot_disk": "boot", "published": ["declared"]},
                {"id": "far", "zone": "other"},
            ],
            disks=["a", "b", {"id": "shared", "max_attachments": 2}],
            **cloud,
        )
        self.stages, self.directory = stages, directory
        self.node_info()

    def attach(self, volume, node="i-1", mode=ONE, peer=None):
        rpc = "NodeStageVolume" if self.stages else "ControllerPublishVolume"
        return self._send(rpc, volume, node, peer, volume_capability=capability(mode))

    def detach(self, volume, peer=None):
        rpc = "NodeUnstageVolume" if self.stages else "ControllerUnpublishVolume"
        return self._send(rpc, volume, "i-1", peer)

    def _send(self, rpc, volume, node, peer, **fields):
        path = self.directory / volume
        path.mkdir(exist_ok=True)
        fields |= {"staging_target_path": str(path)} if self.stages else {"node_id": node}
        body = request_class(rpc)(volume_id=volume, **fields).SerializeToString()
        return self.call_with_bytes(rpc, body, peer or Peer(), at_node=node).code

    def findings(self, **options):
        verdict = self.control("Journal.VerifyRules", enable=["over-limit"], **options)
        return re.findall(r"([a-z-]+): call \d+, ", " ".join([verdict.problem, *verdict.warnings]))


@pytest.fixture(params=["publish", "stage"])
def start(request, tmp_path):
    return partial(Orchestrator, request.param == "stage", tmp_path)


@pytest.mark.parametrize(
    ("earlier", "last", "code", "findings"),
    [
        ("a i-1", "a i-1", "OK", []),
        ("a i-1", "b i-1", FULL, ["over-limit"]),
        ("a i-1", "a i-2", REFUSED, ["second-node"]),
        ("a i-1", "b far", REFUSED, ["accessibility"]),
        ("a i-1", "missing i-2", "NOT_FOUND", []),
        ("a i-1", "boot i-2", "NOT_FOUND", []),
        ("a i-1", f"b i-2 {MANY}", REFUSED, []),
        ("a i-2", "declared i-1", REFUSED, ["second-node"]),
        ("shared i-1", f"shared i-1 {MANY}", "ALREADY_EXISTS", []),
        ("shared i-1", "shared i-2", REFUSED, ["second-node"]),
        ("shared i-1", f"shared i-2 {MANY}", REFUSED, ["second-node"]),
        (f"shared i-1 {MANY}", "shared i-2", REFUSED, ["second-node"]),
        (f"shared i-1 {MANY}", f"shared i-2 {MANY}", "OK", []),
    ],
)
def test_second_attach(start, earlier, last, code, findings):
    co = start()
    assert co.attach(*earlier.split()) == "OK"
    before = co.control("ListAttachments")
    co.control("State.RestartDriver")

    assert co.attach(*last.split()) == code
    assert co.findings() == findings
    assert code == "OK" or co.control("ListAttachments") == before


def test_manual_attachment_does_not_hide_a_second_node(start):
    co = start()
    co.attach("shared")
    co.control("Attach", instance="i-2", disk="shared")

    co.attach("shared", "i-2")

    assert co.findings() == ["second-node"]


def test_multi_node_file_system_can_be_rejected(start):
    co = start({"reject_multi_node_file_systems": True})

    assert co.attach("shared", mode=MANY) == "INVALID_ARGUMENT"


@pytest.mark.parametrize(
    ("mapping", "code"), [("spec", "UNAVAILABLE"), ("azure", "INTERNAL"), ("alibaba", "ABORTED")]
)
def test_throttling_has_the_code_of_the_provider(start, mapping, code):
    co = start({"error_mapping": mapping})
    co.attach("a")
    co.control("Faults.CreateFault", fault={"cloud_api": "*tach", "error": "Throttled"})

    assert co.attach("b", "i-2") == co.detach("a") == code


def test_stuck_attach_is_given_up(start):
    co = start(stuck_attach_timeout="5s", read_lag="3s")

    assert [co.attach("a"), co.attach("b")] == ["OK", "INTERNAL"]
    assert co.listed() == ["a"]


def test_detach_returns_once_the_slot_is_free(start):
    co = start(transitions={"attach": "5s", "detach": "5s"})

    assert [co.attach("a"), co.detach("a"), co.attach("b"), co.attach("a", "i-2")] == ["OK"] * 4
    assert co.findings() == []


def test_attach_during_a_manual_detach_is_aborted(start):
    co = start(transitions={"detach": "held"})
    co.control("Detach", instance="i-2", disk="declared")

    assert co.attach("declared", "i-2") == "ABORTED"


def test_stale_lookup_shows_a_retry_of_what_timed_out(start):
    co = start(read_lag="1m", transitions={"attach": "held", "detach": "held"})
    for send, listed in ((co.attach, ["a"]), (co.detach, [])):
        assert send("a", peer=ImpatientPeer()) == "CANCELLED"
        co.control("Release")

        assert send("a") == "OK"
        assert co.listed() == listed


@pytest.mark.parametrize(
    ("code", "findings"), [("INTERNAL", []), ("DEADLINE_EXCEEDED", ["second-node", "over-limit"])]
)
def test_attach_with_a_lost_response_counts_unless_its_error_was_final(start, code, findings):
    co = start()
    co.control("Faults.CreateFault", fault={"rpc": "*", "code": code, "when": "after", "times": 1})

    assert [co.attach("a"), co.attach("a", "i-2"), co.attach("b")] == [code, REFUSED, FULL]
    assert co.findings() == findings


def test_kubernetes_preset_tolerates_an_early_attach_only_from_a_kubelet(start):
    co = start()

    assert [co.attach("a"), co.attach("a", "i-2"), co.attach("b")] == ["OK", REFUSED, FULL]
    assert co.findings(preset="kubernetes") == ([] if co.stages else ["second-node", "over-limit"])


def test_first_publish_of_a_declared_volume_must_agree_with_another_node(start):
    co = start()
    co.control("ChangeDisk", id="declared", max_attachments=2)
    assert co.attach("declared", mode=MANY) == "OK"

    assert not co.publish("declared", "i-2", readonly=True).ok
