"""A user's project may have its own CSI stubs, which can conflict with those of mockdriver.

protobuf allows only one definition of the CSI messages per process.
"""

from __future__ import annotations

import subprocess
import sys
from pathlib import Path

import pytest

PROGRAM = """
import sys
import their_csi_pb2
import mockdriver.testing

assert "csi_spec.csi_pb2" not in sys.modules
with mockdriver.testing.start() as driver:
    print(driver.control.endpoint == driver.endpoint)
    node_get_info = driver.channel().unary_unary(
        "/csi.v1.Node/NodeGetInfo",
        request_serializer=lambda message: message.SerializeToString(),
        response_deserializer=their_csi_pb2.NodeGetInfoResponse.FromString,
    )
    print(node_get_info(their_csi_pb2.NodeGetInfoRequest(), timeout=60).node_id)
    for _ in range(2):
        try:
            driver.csi
        except mockdriver.testing.CsiStubsConflict as error:
            print(error)
"""
"""A script that uses the project's own stubs, and prints the error that `driver.csi` raises."""

PROJECT_STUBS = """
from google.protobuf import descriptor_pb2, descriptor_pool
from google.protobuf.message_factory import GetMessageClass
file = descriptor_pb2.FileDescriptorProto(name={name!r}, package="csi.v1", syntax="proto3")
file.message_type.add(name="GetPluginInfoRequest")
file.message_type.add(name="NodeGetInfoRequest")
file.message_type.add(name="NodeGetInfoResponse").field.add(name="node_id", number=1, type=9)
DESCRIPTOR = descriptor_pool.Default().AddSerializedFile(file.SerializeToString())
DESCRIPTOR = descriptor_pool.Default().FindFileByName({name!r})
NodeGetInfoRequest = GetMessageClass(DESCRIPTOR.message_types_by_name["NodeGetInfoRequest"])
NodeGetInfoResponse = GetMessageClass(DESCRIPTOR.message_types_by_name["NodeGetInfoResponse"])
"""


@pytest.mark.extended_except(every=4)
@pytest.mark.parametrize("name", ["csi.proto", "github.com/their/fork/csi.proto"])
@pytest.mark.parametrize("implementation", ["upb", "python"])
def test_users_own_csi_stubs_work_and_built_in_stubs_report_the_conflict(
    name: str, implementation: str, tmp_path: Path
) -> None:
    (tmp_path / "their_csi_pb2.py").write_text(PROJECT_STUBS.format(name=name))
    (tmp_path / "program.py").write_text(PROGRAM)

    result = subprocess.run(
        [sys.executable, "program.py"],
        cwd=tmp_path,
        env={"PROTOCOL_BUFFERS_PYTHON_IMPLEMENTATION": implementation},
        capture_output=True,
        text=True,
        check=False,
    )

    assert result.returncode == 0, result.stderr
    same_endpoint, node_id, first, second = result.stdout.splitlines()
    assert (same_endpoint, node_id) == ("True", "i-worker-1")
    assert first == second
    assert "another csi.proto" in first
    assert "Use your own stubs with driver.channel()" in first
