"""A session's teardown removes what the session added, and nothing that existed before."""

from contextlib import suppress
from random import Random

import pytest

from csi_spec import csi_pb2
from mockdriver.cloud import NetworkInterface
from mockdriver.cloud.errors import CloudError, TooManyFreeSlots
from mockdriver.cloud.resources import SessionChange
from mockdriver.control.effects import EFFECTS
from mockdriver.control.errors import SharedState
from mockdriver.control.services import DESCRIPTORS
from tests.control.persisted_server import PersistedServer
from tests.control.small_server import SmallServer
from tests.driver.small_driver import Aborted
from tests.seeds import seed_batches

SCENARIO = """\
cloud:
  instances:
    - {id: n1, boot_disk: boot, attached: [a], published: [b], network_interfaces: [n1-e]}
    - {id: n2, network_interfaces: [n2-e]}
  disks: [c]
  snapshots: [{id: s, disk: c}]
"""


def connect(server):
    return server.call("State.OpenSession").token


def close(server, token):
    return server.call("State.CloseSession", token=token)


def resources(server):
    store = server.cloud.core.store
    return {
        *(("disk", item.id) for item in store.disks),
        *(("snapshot", item.id) for item in store.snapshots),
        *(("instance", item.id) for item in store.instances),
        *(("eni", item.id) for item in store.network_interfaces),
        *(("attachment", item.disk, item.instance) for item in store.attachments),
    }


def random_request(random):
    node, disk = random.choice(["n1", "n2"]), random.choice(["boot", *"abcxy"])
    interface = {"instance": node, "id": f"{node}-{random.choice('ef')}"}
    requests = {
        "AddDisk": {"id": disk},
        "RemoveDisk": {"id": disk, "force": True},
        "Attach": {"instance": node, "disk": disk, "published": random.random() < 0.5},
        "Detach": {"instance": node, "disk": disk, "force": True},
        "AddNetworkInterface": interface,
        "RemoveNetworkInterface": interface,
        "AddDiskSnapshot": {"id": "s", "disk": disk},
        "RemoveDiskSnapshot": {"id": "s"},
        "AddInstance": {"id": node},
        "RemoveInstance": {"id": node},
    }
    return random.choice(list(requests.items()))


def random_csi_removal(random):
    node, disk = random.choice(["n1", "n2"]), random.choice("abcxy")
    unpublish = csi_pb2.ControllerUnpublishVolumeRequest(volume_id=disk, node_id=node)
    return random.choice([unpublish, csi_pb2.DeleteVolumeRequest(volume_id=disk)])


def run_model(random, server):
    """Change the cloud with sessions, without one and through CSI, with crashes in between."""
    seen = resources(server)
    # By session: what existed at its start, what it has added, and what was never there before.
    found, added, new = {}, {"": set()}, {"": set()}
    for step in range(120):
        before, draw, token = resources(server), random.random(), random.choice(["", *found])
        own = added[token] - found[token] if token else set()
        if draw < 0.1 or not found:
            token = connect(server)
            found[token], added[token], new[token] = before, set(), set()
        elif draw < 0.12:
            server = PersistedServer(server.crash(), SCENARIO)
            server.runtime.id = str(step)
        elif draw < 0.22 and token:
            close(server, token)
            after = resources(server)
            assert before - after <= own
            attached = {("disk", item[1]) for item in after if item[0] == "attachment"}
            assert new[token] & after <= attached
            del found[token]
        elif draw < 0.32:
            own = set()
            with suppress(Aborted):
                server.csi(random_csi_removal(random))
        else:
            rpc, fields = random_request(random)
            with suppress(CloudError):
                server.call(f"Cloud.{rpc}", session=token, **fields)
            if rpc not in ("AddInstance", "AddDiskSnapshot"):
                added[token] |= resources(server) - before
                new[token] |= resources(server) - seen
        seen |= resources(server)
        removed = before - resources(server)
        for other in found:
            found[other] -= removed & own  # An ID that its owner has given up is free again.
            new[other] -= removed


@pytest.mark.parametrize("seeds", seed_batches(150))
def test_teardown_removes_only_what_the_session_added(seeds, tmp_path_factory):
    for seed in seeds:
        run_model(Random(seed), PersistedServer(tmp_path_factory.mktemp("s") / "state", SCENARIO))


@pytest.mark.parametrize("is_own_removal", [True, False])
def test_attachment_that_is_put_back_after_a_slow_detach_stays(is_own_removal):
    server = SmallServer(SCENARIO)
    before, token = resources(server), connect(server)
    server.call("Cloud.SetTransitions", detach="held")
    server.call("Cloud.Detach", session=token if is_own_removal else "", instance="n1", disk="a")
    server.call("Cloud.Release")
    server.call("Cloud.Attach", session=token, instance="n1", disk="a")

    close(server, token)

    assert resources(server) == before
    assert not server.cloud.core.store.session_changes


@pytest.mark.parametrize("existed", [True, False])
def test_volume_that_the_co_removed_stays_only_if_it_existed_before(existed, tmp_path):
    server = PersistedServer(tmp_path / "state", SCENARIO)
    token = None if existed else connect(server)
    empty = resources(server)
    server.call("Cloud.Attach", instance="n2", disk="x", published=True)
    before, token = resources(server), token or connect(server)

    server.csi(csi_pb2.ControllerUnpublishVolumeRequest(volume_id="x", node_id="n2"))
    server.csi(csi_pb2.DeleteVolumeRequest(volume_id="x"))
    server = PersistedServer(server.crash(), SCENARIO)
    assert len(server.cloud.core.store.session_changes) == (3 if existed else 1)
    server.call("Cloud.Attach", session=token, instance="n2", disk="x")
    close(server, token)

    assert resources(server) == (before if existed else empty)
    assert not server.cloud.core.store.session_changes


def test_id_that_was_removed_before_the_session_is_new():
    server = SmallServer(SCENARIO)
    connect(server)
    server.call("Cloud.RemoveDisk", id="c")
    token = connect(server)
    server.call("Cloud.AddDisk", session=token, id="c")

    assert close(server, token).undone == 1


def test_generated_interface_id_avoids_the_one_that_another_session_will_restore():
    server = SmallServer()
    before, first, second = resources(server), connect(server), connect(server)
    server.call("Cloud.RemoveNetworkInterface", session=first, instance="i-2")
    server.call("Cloud.AddNetworkInterface", session=second, instance="i-2")

    close(server, first)
    assert resources(server) == {*before, ("eni", "i-2-eni-3")}
    close(server, second)
    assert resources(server) == before


def test_records_of_release_0_6_are_undone():
    server, name = SmallServer(SCENARIO), "mockdriver-test-abc-1"
    before = resources(server)
    with server.cloud.core as store:
        for change in (
            SessionChange(name, "disk", store.disks.position("c")),
            SessionChange(name, "network interface", 99, NetworkInterface("old", "n2")),
            SessionChange(name, "attachment", 99, detached=("a", "n1")),
            SessionChange(name, "attachment", store.attachments.position(("a", "n1"))),
        ):
            store.session_changes.put(change)
    close(server, connect(server))

    close(server, f"{name}:-1")

    assert resources(server) == before - {("disk", "c")} | {("eni", "old")}


@pytest.mark.parametrize(("ends_first", "remaining"), [(0, "after 2s"), (1, "held")])
def test_overlapping_overrides_of_a_transition_end_in_any_order(ends_first, remaining, tmp_path):
    server = PersistedServer(tmp_path / "state")
    before, tokens = server.call("Cloud.GetTransitions"), [connect(server), connect(server)]
    for token, value in zip(tokens, ["held", "after 2s"], strict=True):
        server.call("State.OverrideTransitions", session=token, attach=value)
    server = PersistedServer(server.crash())

    close(server, tokens[ends_first])
    assert server.call("Cloud.GetTransitions").attach == remaining
    server.call("State.RemoveLeftovers")
    assert server.call("Cloud.GetTransitions") == before


def test_every_control_rpc_has_an_effect():
    names = [rpc.name for service in DESCRIPTORS.values() for rpc in service.methods]

    assert sorted(EFFECTS) == sorted(names)


@pytest.mark.parametrize(
    ("rpc", "fields", "notices"),
    [
        ("Cloud.Release", {}, 1),
        ("Cloud.Release", {"disk": "free"}, 0),
        ("State.ClearMounts", {"node_id": "*"}, 1),
        ("State.ClearMounts", {"node_id": "*", "volume_id": "pvc"}, 0),
        ("State.RestartDriver", {}, 1),
        ("Cloud.SetTransitions", {"attach": "held"}, 1),
        ("Clock.AdvanceClock", {"by": "1s"}, 1),
        ("Faults.DeleteFault", {"name": "other"}, 1),
        ("Faults.DeleteFault", {"name": "own"}, 0),
        ("Faults.ReleaseBarrier", {"barrier": "other"}, 1),
        ("Faults.ReleaseBarrier", {"barrier": "own"}, 0),
    ],
)
def test_request_that_can_disturb_other_tests_causes_a_notice(rpc, fields, notices):
    server = SmallServer()
    token = connect(server)
    for name, session in (("own", token), ("other", connect(server))):
        fault = {"name": name, "rpc": "Probe", "hold": name}
        server.call("Faults.CreateFault", session=session, fault=fault)

    server.call(rpc, session=token, **fields)

    assert len(close(server, token).notices) == notices


def test_closed_session_can_only_read_and_leaves_no_unfired_fault():
    server, fault = SmallServer(), {"name": "f", "rpc": "Probe", "code": "INTERNAL"}
    token = connect(server)
    server.call("Faults.CreateFault", session=token, fault=fault)
    close(server, token)

    with pytest.raises(SharedState, match="has ended"):
        server.call("Faults.CreateFault", session=token, fault=fault)
    assert not server.call("Faults.ListFaults", session=token).faults
    assert not server.call("Faults.CheckFaults").warnings


def test_fill_mentions_the_leftovers_of_another_session():
    server = SmallServer()
    assert not server.call("Cloud.FillInstance", session=connect(server), id="i-2").notices

    [notice] = server.call("Cloud.FillInstance", session=connect(server), id="i-2").notices

    assert "RemoveLeftovers" in notice


def test_fill_takes_at_most_a_thousand_slots():
    server = SmallServer(
        "cloud: {instance_types: {t: {slots: 1001}}, instances: [{id: n, type: t}]}"
    )
    with pytest.raises(TooManyFreeSlots):
        server.call("Cloud.FillInstance", id="n")
    server.call("Cloud.Attach", instance="n", disk="d")

    assert len(server.call("Cloud.FillInstance", id="n").disks) == 1000


def test_only_the_session_that_named_a_node_is_told_that_it_never_joined():
    server = SmallServer("cloud: {instance_template: {auto_join: 'n*'}}")
    first, second = connect(server), connect(server)
    server.call("Journal.CountCalls", session=first, filter={"node_id": "n9"})

    [warning] = server.call("Faults.CheckFaults", session=first).warnings

    assert "never joined" in warning
    assert not server.call("Faults.CheckFaults", session=second).warnings
