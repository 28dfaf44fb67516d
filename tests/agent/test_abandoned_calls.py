"""Node calls that their client gives up while the agent works on them."""

from concurrent.futures import ThreadPoolExecutor
from threading import Event, Lock
from types import SimpleNamespace

import grpc
import pytest

from csi_spec import csi_pb2
from mockdriver.agent.forwarder import Forwarder
from mockdriver.agent.storage import NodeStorage
from mockdriver.mounts.directory_targets import DirectoryTargets
from mockdriver.mounts.targets import Target
from mockdriver.relay import relay_pb2 as pb
from mockdriver.relay.protocol import TARGET
from mockdriver.request_errors import NodeUnavailable
from tests.driver.small_driver import Aborted, Peer, assert_ok
from tests.driver.small_node import SmallNode


def test_publish_waits_for_an_unpublish_that_is_still_removing_files(tmp_path):
    target, lock = Target(str(tmp_path / "target"), "vol"), Lock()
    is_waiting_or_done, lookups = Event(), []

    class WatchedLock:
        def __enter__(self):
            if lock.locked():
                is_waiting_or_done.set()
            lock.acquire()

        def __exit__(self, *error):
            lock.release()

    class SlowTargets(DirectoryTargets):
        def unpublish(self, target):
            lookups.append(pool.submit(perform, "NodePublishVolume", "is_published"))
            lookups[0].add_done_callback(lambda _: is_waiting_or_done.set())
            is_waiting_or_done.wait()
            return super().unpublish(target)

    def perform(rpc, name):
        request = getattr(csi_pb2, f"{rpc}Request")(volume_id="vol", target_path=target.path)
        call = pb.Call(rpc=rpc, request=request.SerializeToString())
        operation = pb.Operation(name=name, target=TARGET.dump_json(target))
        return storage.perform(operation, call, lambda: True).value

    storage = NodeStorage(SimpleNamespace(lock=WatchedLock), SlowTargets())
    target = target._replace(identity=DirectoryTargets().publish(target))
    with ThreadPoolExecutor() as pool:
        assert perform("NodeUnpublishVolume", "unpublish") == b"true"

    assert lookups[0].result() == b"false"


def test_agent_does_not_relay_a_call_that_has_ended():
    class Stream:
        def __init__(self, messages, timeout):
            streams.append(messages)
            self.is_canceled = False

        def cancel(self):
            self.is_canceled = True

        def __iter__(self):
            assert self.is_canceled, "the agent would wait for a response to no call"
            peer.abort(grpc.StatusCode.CANCELLED, "")

    streams, peer = [], Peer()
    forwarder = Forwarder(SimpleNamespace(relay=Stream), None)
    forwarder.storage = object()
    peer.time_remaining = lambda: 1
    peer.hang_up()

    with pytest.raises(Aborted):
        forwarder.methods("Node")["NodeUnstageVolume"].unary_unary(b"", peer)

    assert [list(messages) for messages in streams] == [[]]


@pytest.mark.parametrize("agent_acted", [False, True])
def test_publish_whose_result_is_lost_counts_as_a_mount(tmp_path, agent_acted):
    class LosesFirstResult(DirectoryTargets):
        attempts = 0

        def publish(self, target):
            self.attempts += 1
            if self.attempts > 1:
                return super().publish(target)
            if agent_acted:
                super().publish(target)
            raise NodeUnavailable("the call ended")

    targets = LosesFirstResult()
    node = SmallNode(tmp_path, targets=targets)
    node.stage()

    assert node.publish().code == "UNAVAILABLE"

    assert [leak.path for leak in node.driver.checks.origins.leaks(after=1)] == [str(node.target)]
    assert_ok(node.publish())
    assert (node.target.exists(), targets.attempts) == (True, 2)
    assert_ok(node.unpublish())
    assert node.driver.checks.origins.leaks(after=1) == []
