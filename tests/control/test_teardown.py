"""A session's teardown removes what the session added, and nothing that existed before."""

import json
from contextlib import suppress
from functools import partial
from random import Random

import pytest

from csi_spec import csi_pb2
from mockdriver.cloud.errors import CloudError, TooManyFreeSlots
from mockdriver.control.effects import EFFECTS
from mockdriver.control.errors import AttachmentGone, SharedState
from mockdriver.control.services import DESCRIPTORS
from mockdriver.state.state_file import StateFile
from tests.control.persisted_server import PersistedServer
from tests.control.small_server import SmallServer
from tests.driver.small_driver import Aborted, capability
from tests.seeded_runtime import SeededRuntime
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


def record_count(server):
    return sum(map(len, server.cloud.core.store.sessions.tables))


def publish(disk, node):
    return csi_pb2.ControllerPublishVolumeRequest(
        volume_id=disk, node_id=node, volume_capability=capability()
    )


def unpublish(disk, node):
    return csi_pb2.ControllerUnpublishVolumeRequest(volume_id=disk, node_id=node)


def send_random_csi_requests(random, server, between):
    node, disk = random.choice(["n1", "n2"]), random.choice("abcxy")
    short_use = [publish(disk, node), unpublish(disk, node)]
    delete = csi_pb2.DeleteVolumeRequest(volume_id=disk)
    for request in random.choice([short_use, short_use, [unpublish(disk, node)], [delete]]):
        between()
        with suppress(Aborted):
            server.csi(request)


def run_model(random, server, between=lambda: None):
    """Change the cloud with sessions, without one and through CSI. Yield each teardown's result.

    A server with a state file also crashes. `between` runs before each request.
    """
    seen = resources(server)
    # By session: what existed at its start, what it has added, and what was never there before.
    found, added, new = {}, {"": set()}, {"": set()}
    for step in range(120):
        between()
        before, draw, token = resources(server), random.random(), random.choice(["", *found])
        own = added[token] - found[token] if token else set()
        if draw < 0.1 or not found:
            token = connect(server)
            found[token], added[token], new[token] = before, set(), set()
        elif draw < 0.12:
            if isinstance(server, PersistedServer):
                server = PersistedServer(server.crash(), SCENARIO)
                server.runtime.id = str(step)
        elif draw < 0.22 and token:
            cleanup = close(server, token)
            after = resources(server)
            yield cleanup.undone, after
            assert before - after <= own
            attached = {("disk", item[1]) for item in after if item[0] == "attachment"}
            assert new[token] & after <= attached
            del found[token]
        elif draw < 0.4:
            own = set()
            send_random_csi_requests(random, server, between)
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


def connect_idle_test(server, tokens):
    tokens.append(connect(server))
    if len(tokens) > 30:
        close(server, tokens.pop(0))


@pytest.mark.parametrize("seeds", seed_batches(150))
def test_teardown_removes_only_what_the_session_added_whoever_else_connects(seeds, tmp_path):
    for seed in seeds:
        quiet, busy = PersistedServer(tmp_path / f"{seed}.db", SCENARIO), SmallServer(SCENARIO)
        among_others = run_model(Random(seed), busy, partial(connect_idle_test, busy, []))
        assert list(among_others) == list(run_model(Random(seed), quiet))


@pytest.mark.parametrize(("disk", "undone"), [("b", 0), ("c", 1)])
def test_attachment_that_the_co_keeps_removing_stays_only_if_it_existed_before(disk, undone):
    server = SmallServer(SCENARIO)
    token = connect(server)
    server.csi(publish(disk, "n1"))
    connect(server)
    for _ in range(2):
        server.csi(unpublish(disk, "n1"))
        server.call("Cloud.Attach", session=token, instance="n1", disk=disk)

    assert close(server, token).undone == undone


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
    assert record_count(server) == 0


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
    assert record_count(server) == (3 if existed else 1)
    server.call("Cloud.Attach", session=token, instance="n2", disk="x")
    close(server, token)

    assert resources(server) == (before if existed else empty)
    assert record_count(server) == 0


def test_disk_of_a_held_call_stays_even_if_the_released_call_ends_first(monkeypatch):
    server = SmallServer(SCENARIO, runtime := SeededRuntime(0))
    request = csi_pb2.CreateSnapshotRequest(name="snap", source_volume_id="x")

    def test():
        token = connect(server)
        server.call("Cloud.AddDisk", session=token, id="x")
        server.call("Faults.CreateFault", session=token, fault={"rpc": "*", "hold": "h"})
        call = runtime.start(partial(server.csi, request), "CO")
        server.call("Faults.WaitForHeld", barrier="h")
        # The teardown takes this step right after it has released the barrier.
        monkeypatch.setattr(server.server.state.faults, "forget_removed", lambda _: call.join())
        close(server, token)

    runtime.run(test)

    assert ("disk", "x") in resources(server)


def test_teardown_ends_the_wait_for_an_attachment_that_it_removes():
    server = SmallServer(SCENARIO, runtime := SeededRuntime(0))
    token = connect(server)
    server.call("Cloud.SetTransitions", attach="held")

    def attach():
        with pytest.raises(AttachmentGone):
            server.call("Cloud.Attach", session=token, instance="n1", disk="c", wait=True)

    def tear_down():
        runtime.wait(runtime.event(), until=1)
        close(server, token)

    runtime.run(attach, tear_down)


def test_teardown_names_the_attachment_and_the_disk_that_are_in_use():
    server = SmallServer(SCENARIO, runtime := SeededRuntime(0))

    def test():
        token = connect(server)
        server.call("Cloud.AddDisk", session=token, id="x")
        server.csi(publish("x", "n1"))
        server.call("Cloud.Attach", session=token, instance="n1", disk="c")
        server.call("Faults.CreateFault", fault={"rpc": "*", "hold": "h"})
        runtime.start(partial(server.csi, unpublish("c", "n1")), "CO")
        server.call("Faults.WaitForHeld", barrier="h")
        assert close(server, token).notices == [
            'disk "c" is still in use on node "n1", so it was not detached',
            'disk "x" is still in use, so it was not removed',
        ]
        server.call("Faults.ReleaseBarrier", barrier="h")

    runtime.run(test)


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

    assert close(server, first).undone == 1
    assert resources(server) == {*before, ("eni", "i-2-eni-3")}
    assert close(server, second).undone == 1
    assert resources(server) == before


OLD, OTHER = "mockdriver-test-abc-1", "mockdriver-test-abc-2"


def upgraded(path, changes):
    """Return a server whose state file had session records in the format of 0.6.0 and 0.7.0."""
    server = PersistedServer(path, SCENARIO)
    file = StateFile(server.crash(), server.runtime.lock())
    file.open()
    for order, (session, kind, position, fields) in enumerate(changes, start=8):
        record = {"session": session, "kind": kind, "position": position, **fields}
        file.write({("session change", order): json.dumps(record)})
    file.close()
    return PersistedServer(PersistedServer(file.path, SCENARIO).crash(), SCENARIO)


def test_records_of_release_0_6_are_undone_once(tmp_path):
    changes = [
        (OLD, "disk", 1, {}),
        (OLD, "disk", 99, {}),
        (OLD, "network interface", 99, {"removed": {"id": "old", "instance": "n2"}}),
        (OLD, "attachment", 99, {"detached": ["a", "n1"]}),
        (OLD, "attachment", 2, {}),
    ]
    server = upgraded(tmp_path / "state", changes)
    before = resources(server)
    close(server, connect(server))

    close(server, f"{OLD}:-1")

    assert resources(server) == before - {("disk", "c")} | {("eni", "old")}
    assert record_count(PersistedServer(server.crash(), SCENARIO)) == 0


@pytest.mark.parametrize(("adder", "undone"), [(OLD, 0), (OTHER, 2)])
def test_node_keeps_an_interface_that_was_replaced_in_release_0_6(adder, undone, tmp_path):
    changes = [
        (OLD, "network interface", 99, {"removed": {"id": "n1-e", "instance": "n1"}}),
        (adder, "network interface", 1, {}),
    ]
    server = upgraded(tmp_path / "state", changes)

    assert sum(close(server, f"{name}:-1").undone for name in (OLD, OTHER)) == undone
    assert len(server.call("Cloud.GetInstance", id="n1").network_interfaces) == 1


def test_sessions_of_release_0_7_continue(tmp_path):
    changes = [
        ("", "disk", 97, {"detached": ["removed-earlier"]}),
        (OLD, "opened", 9, {"last_positions": {"disk": 4, "attachment": 3}}),
        ("", "disk", 98, {"detached": ["unowned"]}),
        ("", "disk", 99, {"detached": ["owned"], "previous_owner": OTHER}),
        ("", "attachment", 2, {"detached": ["a", "n1"], "previous_owner": OTHER}),
        (OLD, "snapshot", 13, {"previous_transition": {"held": True}}),
    ]
    server, token = upgraded(tmp_path / "state", changes), f"{OLD}:-1"
    before = resources(server)
    server.csi(csi_pb2.DeleteVolumeRequest(volume_id="c"))
    for id in ("removed-earlier", "unowned", "owned", "c"):
        server.call("Cloud.AddDisk", session=token, id=id)

    close(server, token)
    assert resources(server) == before | {("disk", "unowned"), ("disk", "owned")}
    assert server.call("Cloud.GetTransitions").snapshot == "held"
    close(server, f"{OTHER}:-1")
    assert resources(server) == before - {("attachment", "a", "n1")} | {("disk", "unowned")}
    assert record_count(server) == 0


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
