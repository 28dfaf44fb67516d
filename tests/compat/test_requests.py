"""Requests from clients whose .proto files differ from the server's."""

from pathlib import Path

import grpc
import pytest
from google.protobuf.descriptor_pb2 import FileDescriptorSet
from google.protobuf.message_factory import GetMessages
from grpc_tools import protoc

from csi_spec import csi_pb2
from mockdriver.client import ControlError
from mockdriver.control.v1 import faults_pb2

# The wire encoding of field number 1023, which no message defines, with the value 1.
UNKNOWN_FIELD = b"\xf8\x3f\x01"


@pytest.fixture(scope="module")
def messages(tmp_path_factory):
    file = tmp_path_factory.mktemp("protos") / "descriptors"
    protoc.main(["protoc", f"-I{Path(__file__).parent / 'ae3c9b1'}", f"-o{file}", "requests.proto"])
    return GetMessages(FileDescriptorSet.FromString(file.read_bytes()).file)


@pytest.fixture
def send(mockdriver, messages):
    def call(rpc, **fields):
        method = mockdriver.channel().unary_unary(f"/mockdriver.control.v1.Cloud/{rpc}")
        method(messages[f"{rpc}Request"](**fields).SerializeToString(), timeout=60)

    return call


@pytest.mark.parametrize(
    ("rpc", "id", "fields"),
    [
        ("AddInstance", "i", {"network_interface_count": 0}),
        ("AddInstance", "i", {"network_interfaces": ["eni-1", "eni-2"]}),
        ("AddInstance", "i", {"boot_disk": "vol-root"}),
        # "x1" is also a valid encoding of an Attachment message, so the server cannot rely on a
        # parse error to detect the old request format.
        ("AddInstance", "i", {"boot_disk": "x1"}),
        ("AddInstance", "i", {"attached": ["vol-a"]}),
        ("AddInstance", "i", {"published": ["vol-p"]}),
        ("ChangeInstance", "i-worker-1", {"type": "", "force": True}),
        ("AddDisk", "d", {"tags": {"a": "b"}}),
        ("AddDisk", "d", {"force": True}),
        ("ChangeDisk", "vol-boot", {"set_tags": {"a": "b"}}),
        ("ChangeDisk", "vol-boot", {"remove_tags": ["owner"]}),
        # Likewise, "x1" is a valid encoding of a map entry.
        ("ChangeDisk", "vol-boot", {"remove_tags": ["x1"]}),
        ("ChangeDisk", "vol-boot", {"size_gib": 99, "force": True}),
    ],
)
def test_renumbered_field_is_rejected_and_changes_nothing(mockdriver, send, rpc, id, fields):
    before = mockdriver.control.state.ExportScenario()

    with pytest.raises(grpc.RpcError) as caught:
        send(rpc, id=id, **fields)

    assert caught.value.code() is grpc.StatusCode.INVALID_ARGUMENT
    assert f"has replaced {rpc}Request" in caught.value.details()
    assert mockdriver.control.state.ExportScenario() == before


def test_old_client_can_use_proto_fields_that_were_not_renumbered(mockdriver, send):
    send("AddDisk", id="d", size_gib=7)
    send("ChangeInstanceType", name="shared-25", slots=30)

    assert mockdriver.cloud.GetDisk(id="d").size_gib == 7
    assert mockdriver.cloud.GetInstanceType(name="shared-25").slots == 30


def test_control_api_rejects_nested_unknown_fields(mockdriver):
    fault = faults_pb2.Fault(rpc="Probe", code="ABORTED")
    fault.MergeFromString(UNKNOWN_FIELD)

    with pytest.raises(ControlError, match="unknown fields"):
        mockdriver.control.faults.CreateFault(fault=fault)


def test_csi_ignores_unknown_fields(mockdriver):
    request = csi_pb2.ControllerGetNodeInfoRequest(node_id="i-worker-1")
    request.MergeFromString(UNKNOWN_FIELD)

    assert mockdriver.csi.controller.ControllerGetNodeInfo(request).max_volumes_per_node == 23
