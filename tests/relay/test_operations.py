"""Each method of `RemoteTargets` reaches the same method on the agent."""

from queue import SimpleQueue
from unittest.mock import Mock

import pytest

from csi_spec import csi_pb2
from mockdriver.agent.storage import NodeStorage
from mockdriver.mounts.targets import Amount, Target, Targets
from mockdriver.relay import relay_pb2 as pb
from mockdriver.relay.protocol import RESULTS
from mockdriver.relay.relayed_call import RelayedContext
from mockdriver.request_errors import DriverError
from mockdriver.runtime import WallRuntime
from mockdriver.state.ownership.agent_registry import AgentRegistry
from mockdriver.state.ownership.data_guard import DataGuard

RETURN_VALUES = {
    "stage": None,
    "publish": (7, 42),
    "unpublish": True,
    "is_published": False,
    "usage": [Amount(10, 3, 7)],
    "grow": None,
}


@pytest.mark.parametrize("name", RESULTS)
def test_operation_runs_on_the_agent_and_returns_its_result(name):
    runtime, target = WallRuntime(), Target("/target", "vol", size_bytes=10)
    request = csi_pb2.NodePublishVolumeRequest(target_path=target.path)
    call = pb.Call(rpc="NodePublishVolume", request=request.SerializeToString())
    local = Mock(spec=Targets)
    getattr(local, name).return_value = RETURN_VALUES[name]
    storage, results = NodeStorage(runtime, local), SimpleQueue()

    def send(message):
        assert message.operation.name == name
        results.put(pb.AgentMessage(result=storage.perform(message.operation, call, lambda: True)))

    context = Mock(**{"time_remaining.return_value": 60})
    registry = AgentRegistry(runtime)
    guard = DataGuard(registry.ledger, None, "a", checks_tokens=True)
    messages = iter(results.get, None)
    remote = RelayedContext(runtime, context, messages, send, guard, registry).targets

    assert getattr(remote, name)(target) == RETURN_VALUES[name]
    assert local.mock_calls == [(name, (target,), {})]


@pytest.mark.parametrize(
    ("results", "deletable"),
    [([], []), ([pb.Result(error="NotUsable", value=b"{}")], ["vol"])],
    ids=["lost", "refused"],
)
def test_data_is_kept_after_a_failed_publish_unless_the_agent_refused_it(results, deletable):
    registry = AgentRegistry(runtime := WallRuntime())
    # An agent that checks no tokens deletes whatever the controller lists.
    guard = DataGuard(registry.ledger, None, "a", checks_tokens=False)
    guard.claim("vol", has_data=lambda: False)
    messages = (pb.AgentMessage(result=result) for result in results)
    remote = RelayedContext(runtime, Mock(), messages, Mock(), guard, registry).targets

    with pytest.raises(DriverError):
        remote.publish(Target("/target", "vol"))
    registry.remove("vol")

    assert list(guard.deletions()) == deletable
