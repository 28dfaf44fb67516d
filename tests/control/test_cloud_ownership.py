"""Who owns an attachment or a network interface that several parties remove and add.

Each history is a list of steps. A and B are tests, and `admin` uses no session.
"""

import pytest

from csi_spec import csi_pb2
from mockdriver.cloud.errors import NetworkInterfaceNotFound
from tests.control.small_server import SmallServer
from tests.driver.small_driver import capability

SCENARIO = "cloud: {instances: [{id: n, published: [d]}, {id: other}]}"
ATTACHMENT, ENI = {"instance": "n", "disk": "d"}, {"instance": "n", "id": "n-eni-1"}

CSI_REQUESTS = {
    "attaches": csi_pb2.ControllerPublishVolumeRequest(
        volume_id="d", node_id="n", volume_capability=capability()
    ),
    "detaches": csi_pb2.ControllerUnpublishVolumeRequest(volume_id="d", node_id="n"),
}
CONTROL_REQUESTS = {
    "attaches": ("Cloud.Attach", {**ATTACHMENT, "force": True}),
    "detaches": ("Cloud.Detach", ATTACHMENT),
    "ends the detach": ("Cloud.Detach", {**ATTACHMENT, "immediately": True}),
    "tags": ("Cloud.ChangeAttachment", {**ATTACHMENT, "set_tags": {"a": "b"}}),
    "slows detaches": ("Cloud.SetTransitions", {"detach": "2s"}),
    "removes leftovers": ("State.RemoveLeftovers", {}),
    "adds one": ("Cloud.AddNetworkInterface", {"instance": "n"}),
    "adds eni-1": ("Cloud.AddNetworkInterface", ENI),
    "adds eni-1 elsewhere": ("Cloud.AddNetworkInterface", {**ENI, "instance": "other"}),
    "removes one": ("Cloud.RemoveNetworkInterface", {"instance": "n"}),
    "removes eni-1": ("Cloud.RemoveNetworkInterface", ENI),
    "removes the node": ("Cloud.RemoveInstance", {"id": "n"}),
    "adds the node": ("Cloud.AddInstance", {"id": "n"}),
    "adds a bare node": ("Cloud.AddInstance", {"id": "n", "network_interface_count": 0}),
}


def play(history):
    """Return the instance `n` after a history. A test connects before its first step."""
    server, tokens = SmallServer(SCENARIO), {"admin": ""}
    for step in history.split(", "):
        who, action = step.split(" ", 1)
        if who in ("A", "B") and who not in tokens:
            tokens[who] = server.call("State.OpenSession").token
        if step == "time passes":
            server.runtime.advance(60)
        elif who == "CO":
            server.csi(CSI_REQUESTS[action])
        elif action == "ends":
            server.call("State.CloseSession", token=tokens[who])
        elif action != "connects":
            rpc, fields = CONTROL_REQUESTS[action]
            server.call(rpc, session=tokens[who], **fields)
    return server.call("Cloud.GetInstance", id="n")


NEWER_THAN_A = "admin detaches, A connects, admin attaches"
OWNED_BY_B = "admin detaches, B attaches, A connects"
DETACHING = "admin slows detaches, admin detaches, A connects"


@pytest.mark.parametrize(
    ("history", "stays"),
    [
        ("CO detaches", False),
        ("A connects, CO detaches, A attaches, A detaches, A attaches, CO detaches", True),
        ("B detaches", True),
        ("B detaches, B ends", False),
        ("B detaches, B attaches, CO detaches", False),
        ("B tags, CO detaches", False),
        ("A tags, A detaches", True),
        ("A detaches, admin removes leftovers", True),
        ("A connects, admin removes leftovers, A tags, CO detaches", True),
        (f"{NEWER_THAN_A}, admin detaches", True),
        (f"{NEWER_THAN_A}, admin detaches, admin attaches, CO detaches", False),
        (f"{NEWER_THAN_A}, B detaches, CO attaches, CO detaches, B attaches, CO detaches", False),
        (f"{OWNED_BY_B}, A detaches", True),
        (f"{OWNED_BY_B}, B detaches", False),
        (f"{OWNED_BY_B}, A detaches, A attaches, B detaches", False),
        (f"{OWNED_BY_B}, A detaches, A attaches, B ends", False),
        (DETACHING, True),
        (f"{DETACHING}, admin tags, admin ends the detach", False),
        (f"{DETACHING}, time passes, B connects", False),
        (f"{DETACHING}, time passes", False),
    ],
)
def test_attachment_stays_only_if_the_test_put_it_back(history, stays):
    assert bool(play(f"{history}, A attaches, A ends").attachments) == stays


@pytest.mark.parametrize(
    ("history", "interfaces"),
    [
        ("A adds one, admin adds one, B adds one, A removes one", ["1", "3", "4"]),
        ("B adds one, A removes one", ["2"]),
        ("A adds one, A removes eni-1", ["2"]),
        ("A adds one, admin removes one", ["1"]),
        ("A removes one, A adds one", ["1"]),
        ("A connects, admin removes one, A adds one", ["2"]),
        ("A removes one, A ends", ["1"]),
        ("A removes one, admin removes leftovers, admin removes one, A ends", []),
        ("admin removes one, B adds eni-1, A removes eni-1, A ends", []),
        ("A removes one, admin adds eni-1 elsewhere, A ends", ["1-restored"]),
        ("A removes one, admin removes the node, admin adds the node, A ends", ["1"]),
        ("A removes one, admin removes the node, A ends, admin adds a bare node", []),
        ("A removes the node, admin adds a bare node, A ends", []),
    ],
)
def test_network_interfaces_that_remain(history, interfaces):
    assert play(history).network_interfaces == [f"n-eni-{suffix}" for suffix in interfaces]


def test_count_never_selects_the_network_interface_of_another_test():
    with pytest.raises(NetworkInterfaceNotFound):
        play("B adds one, A removes one, A removes one")
