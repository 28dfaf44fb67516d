"""A controller and its agents as separate processes on loopback."""

import signal
import socket

import grpc
import pytest

from csi_spec import csi_pb2
from mockdriver.client import ControlClient
from tests.requests import CAPABILITY, call_ok, publish
from tests.waiting import wait_until

SCENARIO = """
scenario: cluster
cloud:
  instance_types: {small: {slots: 4}}
  instance_template: {type: small, boot_disk: "{node}-boot"}
"""


def free_address():
    with socket.create_server(("127.0.0.1", 0)) as listener:
        return f"127.0.0.1:{listener.getsockname()[1]}"


def rpc_error(call, *arguments, **options):
    with pytest.raises(grpc.RpcError) as caught:
        call(*arguments, **options)
    return caught.value


def kill(server):
    server.send(signal.SIGKILL)
    server.exit_code()


class Cluster:
    def __init__(self, serve, directory, stack):
        self.serve, self.directory, self.stack = serve, directory, stack
        self.address = free_address()

    def start(self, *flags, scenario=SCENARIO, **settings):
        self.server = self.serve("--agents", self.address, *flags, scenario=scenario, **settings)
        self.controller = self.stack.enter_context(self.server.connect()).controller
        self.control = self.stack.enter_context(ControlClient(self.server.path))

    def agent(self, name, *flags, **settings):
        flags = ("--controller", self.address, "--node", name, *flags)
        return Node(self, name, self.serve(*flags, command="agent", **settings))

    def create(self, name="pvc", capability=CAPABILITY, **fields):
        request = csi_pb2.CreateVolumeRequest(name=name, volume_capabilities=[capability], **fields)
        return call_ok(self.controller.CreateVolume, request).volume.volume_id

    def delete(self, volume):
        call_ok(self.controller.DeleteVolume, csi_pb2.DeleteVolumeRequest(volume_id=volume))

    def instances(self):
        return [instance.id for instance in self.control.cloud.ListInstances().instances]

    def warnings(self):
        return [text for call in self.control.journal.ListCalls().calls for text in call.warnings]


class Node:
    """Makes the CSI calls that the kubelet and the external-attacher would make for one node."""

    def __init__(self, cluster, name, server):
        self.cluster, self.name, self.server = cluster, name, server
        self.csi = cluster.stack.enter_context(server.connect())

    def call(self, rpc, **fields):
        return call_ok(getattr(self.csi.node, rpc), getattr(csi_pb2, f"{rpc}Request")(**fields))

    def begin(self, rpc, timeout=60, **fields):
        request = getattr(csi_pb2, f"{rpc}Request")(**fields)
        return getattr(self.csi.node, rpc).future(request, timeout=timeout)

    def wait_until_connected(self):
        wait_until(lambda: not self.begin("NodeGetInfo").exception(), "the agent is connected")

    def target(self, volume):
        return self.cluster.directory / "kubelet" / self.name / volume / "target"

    def stage(self, volume, capability=CAPABILITY):
        """Attach and stage a volume. Return the fields for NodePublishVolume."""
        staging = self.target(volume).with_name("staging")
        staging.mkdir(parents=True, exist_ok=True)
        request = publish(volume, self.name)
        request.volume_capability.CopyFrom(capability)
        attached = call_ok(self.cluster.controller.ControllerPublishVolume, request)
        fields = {
            "volume_id": volume,
            "volume_capability": capability,
            "publish_context": attached.publish_context,
            "staging_target_path": str(staging),
        }
        self.call("NodeStageVolume", **fields)
        return {**fields, "target_path": str(self.target(volume))}

    def mount(self, volume, capability=CAPABILITY):
        self.call("NodePublishVolume", **self.stage(volume, capability))
        return self.target(volume)

    def unmount(self, volume):
        target = self.target(volume)
        self.call("NodeUnpublishVolume", volume_id=volume, target_path=str(target))
        staging = str(target.with_name("staging"))
        self.call("NodeUnstageVolume", volume_id=volume, staging_target_path=staging)
        request = csi_pb2.ControllerUnpublishVolumeRequest(volume_id=volume, node_id=self.name)
        call_ok(self.cluster.controller.ControllerUnpublishVolume, request)
