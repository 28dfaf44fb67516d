"""An assertion warns if it drops a value, or if two conditions on a field exclude each other."""

import pytest

from mockdriver.client import ControlClient
from mockdriver.testing import StrictModeError
from tests.assertions.outcomes import assert_outcomes
from tests.cli.ctl.runner import ctl

PUBLISH = "expect ControllerPublishVolume never"
CREATE = "expect CreateVolume never"

DROPPED = [
    f"{PUBLISH} node_id=i-1 node_id=i-2",
    f"{PUBLISH} node_id=i-1 filter.node_id=i-2",
    f"{PUBLISH} rpc=NodeGetInfo",
    f"{PUBLISH} request.readonly=true request.readonly=false",
    f"""{PUBLISH} request.readonly=true 'request={{"readonly": "false"}}'""",
    f"""{PUBLISH} 'request={{"readonly": "true", "readonly": "false"}}'""",
    f"""{PUBLISH} 'filter={{"rpc": "NodeGetInfo"}}'""",
    f"""{PUBLISH} '{{"filter": {{"code": "ABORTED"}}}}'""",
    """expect '{"filter": {"nodeId": "i-1"}}' node_id=i-2 never""",
    """expect '{"filter": {"rpc": "Probe", "rpc": "NodeGetInfo"}}' never""",
    "expect rpc=Probe NodeGetInfo never",
    "expect Probe exactly=5 exactly=2",
    "expect Probe code=ABORTED code=OK then Probe",
    "call ExpectCalls in_this_order.rpc=NodeGetInfo in_this_order.rpc=Probe",
    "call WaitForCalls Probe count=5 count=1",
    "calls --count Probe code=OK code=ABORTED",
    "mounts i-1 node_id=i-2",
    "timeline node_id=i-1 node_id=i-2",
    "verify preset=other preset=kubernetes",
    "leaks timeout=1s timeout=0s",
]
CONTRADICTORY = [
    f"{PUBLISH} node_id=i-1 request.node_id=i-2",
    f"{PUBLISH} node_id=*-1 request.nodeId=i-2",
    f"{PUBLISH} request.node_id=i-1 request.nodeId=i-2",
    f"{PUBLISH} request.volume_capability= request.volume_capability.mount=*",
    f"""{CREATE} request.parameters.a=1 'request.parameters["a"]=2'""",
    (
        f"{CREATE} request.volume_capabilities[0].access_type=mount "
        "request.volume_capabilities.0.access_type=block"
    ),
]
CORRECT = [
    f"{PUBLISH} node_id=i-1 node_id=i-1 never",
    f"{PUBLISH} node_id=i-* request.node_id=i-2",
    f"{PUBLISH} request.readonly=yes request.readOnly=true",
    f"{PUBLISH} request.volume_capability=* request.volume_capability.mount=*",
    f"{PUBLISH} request.volume_capability.access_type=mount request.volume_capability=*",
    f"{CREATE} request.parameters.a_b=1 request.parameters.aB=2",
    (
        f"{CREATE} request.volume_capabilities[*].access_type=mount "
        "request.volume_capabilities.*.access_type=block"
    ),
    """expect '{"exactly": 2}' Probe exactly=2""",
    "expect Probe code=OK then Probe code=O*",
    "verify ignore=unchanged-retry ignore=exhausted-retry",
    "hold NodeGetInfo hold=barrier optional",
]


@pytest.mark.parametrize(
    ("commands", "expected"), [(DROPPED, "warns"), (CONTRADICTORY, "warns"), (CORRECT, "passes")]
)
def test_ctl_warns_only_if_a_value_has_no_effect(mockdriver, commands, expected):
    for node in ("i-1", "i-2"):
        mockdriver.cloud.AddInstance(id=node)
        mockdriver.csi.identity.Probe()

    assert_outcomes(mockdriver.endpoint, dict.fromkeys(commands, expected))


def test_last_value_wins_and_the_warning_names_the_other(mockdriver):
    mockdriver.csi.identity.Probe()

    result = ctl("--endpoint", mockdriver.endpoint, "expect", "Probe", "code=ABORTED", "code=OK")

    assert result.exit_code == 0
    assert result.stderr == 'warning: filter.code is set more than once, so "ABORTED" is ignored\n'


@pytest.mark.parametrize(
    ("conditions", "text"),
    [
        ({"node_id": "i-worker-1", "request": {"node_id": "i-worker-2"}}, "no call can match both"),
        ({"request": {"readonly": True, "readOnly": False}}, "no call can match both"),
        ({"request": {"target_path": ["/a", "/b"]}}, "takes one value"),
    ],
)
def test_python_filter_with_two_values_for_a_field_warns(mockdriver, conditions, text):
    with (
        ControlClient(mockdriver.endpoint, strict=True) as client,
        pytest.raises(StrictModeError, match=text),
    ):
        client.calls(**conditions).expect(never=True)


def test_python_hold_warns_that_it_names_the_barrier_itself(mockdriver):
    with (
        ControlClient(mockdriver.endpoint, strict=True) as client,
        pytest.raises(StrictModeError, match='"mine" is ignored'),
    ):
        client.faults.hold("Probe", hold="mine")
