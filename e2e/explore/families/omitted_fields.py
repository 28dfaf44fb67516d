"""Make the driver omit every response field that the published csi.proto calls OPTIONAL."""

from __future__ import annotations

import subprocess
import sys
import tempfile
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path
from typing import Any

from google.protobuf.descriptor import Descriptor
from google.protobuf.descriptor_pb2 import FileDescriptorProto, FileDescriptorSet

from cluster.builds.kubernetes_programs import SIDECARS
from csi_spec import csi_pb2
from e2e.explore.run.current_run import CurrentRun
from e2e.explore.run.run_record import current_fault, report_fault_reached
from mockdriver.client.encoding import fault_message
from mockdriver.descriptors import is_repeated
from mockdriver.explore.kinds import installed
from mockdriver.explore.rpcs import RPCS

KIND = "omitted-fields"
FAULT = f"responses:1:{KIND}"

_SERVICES = ("Identity", "Controller", "GroupController")

_KEPT_FIELDS = ("capabilities", "next_token")
"""Without these fields, a sidecar would skip the calls whose responses are to be tested."""

_RESPONSES_PER_OPERATION = 3
"""Later responses are complete, because a sidecar may reject one and retry.

For example, csi-provisioner deletes a clone whose response has no `content_source`.
"""


@contextmanager
def injected(run: CurrentRun) -> Iterator[None]:
    """Omit the fields until the block exits, if that is the run's fault."""
    if current_fault() != FAULT:
        yield
        return
    faults = []
    for rpc, paths in _optional_paths().items():
        times = _RESPONSES_PER_OPERATION if rpc in RPCS else 0
        keys = {"name": f"{KIND}-{rpc.lower()}", "reply": dict.fromkeys(paths), "times": times}
        faults.append(fault_message(rpc, keys))
    with installed(run.control, faults):
        report_fault_reached()
        yield


def _optional_paths() -> dict[str, list[str]]:
    """Return the paths of the optional fields in each RPC's response."""
    optional = set(_optional_fields(_published_proto()))
    return {
        method.name: paths
        for service in _SERVICES
        for method in csi_pb2.DESCRIPTOR.services_by_name[service].methods
        if (paths := list(_paths(method.output_type, optional)))
    }


def _paths(message: Descriptor, optional: set[str]) -> Iterator[str]:
    for field in message.fields:
        if field.name in _KEPT_FIELDS:
            continue
        if field.full_name in optional:
            yield field.name
        elif field.message_type is not None:
            parent = f"{field.name}[*]" if is_repeated(field) else field.name
            yield from (f"{parent}.{path}" for path in _paths(field.message_type, optional))


def download_spec() -> Path:
    """Return the directory of the sidecars' CSI module. Raises SystemExit on failure."""
    return SIDECARS.source_of("github.com/container-storage-interface/spec")


def _published_proto() -> FileDescriptorProto:
    """Compile the sidecars' csi.proto. The comments in csi_spec/ do not say what is optional."""
    with tempfile.NamedTemporaryFile() as output:
        options = [
            f"--proto_path={download_spec()}",
            "--include_source_info",
            f"--descriptor_set_out={output.name}",
        ]
        command = [sys.executable, "-m", "grpc_tools.protoc", *options, "csi.proto"]
        subprocess.run(command, check=True)  # noqa: S603
        return FileDescriptorSet.FromString(output.read()).file[0]


def _optional_fields(file: FileDescriptorProto) -> Iterator[str]:
    """Yield the full name of each field whose comment says that it is optional."""
    for location in file.source_code_info.location:
        if "field is OPTIONAL" in " ".join(location.leading_comments.split()):
            element: Any = file
            names = [file.package]
            # The path alternates between the number of a descriptor's list and an index into it.
            for number, index in zip(location.path[::2], location.path[1::2], strict=True):
                element = getattr(element, element.DESCRIPTOR.fields_by_number[number].name)[index]
                names.append(element.name)
            yield ".".join(names)
