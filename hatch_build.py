"""Build hook: compiles the .proto files and gathers what a wheel holds besides the packages.

Of these it also writes modules of the client, so that type checkers and editors know each RPC with
the fields of its request, and the words of faults and of filters, as keyword arguments.

An editable install writes the generated modules beside their .proto files, where .gitignore keeps
them out of the repository. A wheel takes them from a temporary folder, so building one leaves the
source tree as it was.
"""

from __future__ import annotations

import re
import tempfile
from collections.abc import Iterator, Mapping
from importlib import metadata, resources
from pathlib import Path
from typing import TYPE_CHECKING, Any, NamedTuple

from hatchling.builders.hooks.plugin.interface import BuildHookInterface

if TYPE_CHECKING:
    from google.protobuf.descriptor_pb2 import FileDescriptorProto, FileDescriptorSet

VERSION_CHECKS = {
    "_pb2.py": re.compile(r"_runtime_version\.ValidateProtobufRuntimeVersion\(.*?\)\n", re.DOTALL),
    "_pb2_grpc.py": re.compile(r"GRPC_GENERATED_VERSION = .*?\n    \)\n", re.DOTALL),
}
"""The generated statements that reject a runtime older than the generator. The build removes them.

The remaining code is the same as the oldest supported generator emits, which
tests/packaging/test_lowest_versions.py verifies. Building with that generator is not an option: it
has no wheels for recent Python versions, and its output triggers a warning on protobuf 6.30.
"""


class Protos(NamedTuple):
    """The .proto files of one package. `folder` is the package's, from the root of the project.

    With `as_plain_files` a file is compiled as if it lay at the root, under its bare name.
    (No dataclass: hatchling loads this file in a way that those cannot stand.)
    """

    folder: str
    names: tuple[str, ...]
    as_plain_files: bool = False
    rpcs: str | None = None
    """The module of RPCs that is written of them, as a path from the root of the project."""
    rpc_names: str | None = None
    """The module of the names of these RPCs, for who must not import their messages."""
    renamed_messages: tuple[str, ...] = ()
    """The files whose former message names are listed in mockdriver/deprecated.py."""

    def generated(self) -> list[str]:
        """Return the paths of what is made of them, from the root of the project."""
        endings = ("_pb2.py", "_pb2.pyi", "_pb2_grpc.py", "_pb2_grpc.pyi")
        modules = [f"{self.folder}/{name}{ending}" for name in self.names for ending in endings]
        return [*modules, *filter(None, (self.rpcs, self.rpc_names))]

    def compile(self, root: Path, target: Path) -> None:
        """Write the modules and type stubs of the files below `root` below `target`.

        Raises RuntimeError when protoc refuses a file or no longer writes an import to be patched.
        """
        source, into, below = root, target, f"{self.folder}/"
        if self.as_plain_files:
            source, into, below = root / self.folder, target / self.folder, ""
        into.mkdir(parents=True, exist_ok=True)
        files = [f"{below}{name}.proto" for name in self.names]
        described = _protoc(source, into, files)
        for name in self.names:
            for ending, check in VERSION_CHECKS.items():
                _remove_once(target / self.folder / f"{name}{ending}", check)
        for name in self.renamed_messages:
            with (target / self.folder / f"{name}_pb2.py").open("a", encoding="utf-8") as file:
                file.write("from mockdriver.deprecated import forward_names\n")
                file.write("forward_names(globals())\n")
        if self.as_plain_files:
            for name in self.names:
                self._import_from_package(into, name)
        if self.rpcs:
            module = target / self.rpcs
            module.parent.mkdir(parents=True, exist_ok=True)
            place = f"{self.folder}/" if self.as_plain_files else ""
            module.write_text(_rpcs(described, files, place), encoding="utf-8")
        if self.rpc_names:
            (target / self.rpc_names).write_text(_names(described), encoding="utf-8")

    def _import_from_package(self, folder: Path, name: str) -> None:
        # protoc writes imports for a file that lies on sys.path; this one lies in a package.
        escaped = name.replace("_", "__")
        for ending, alias in ((".py", f"{escaped}__pb2"), (".pyi", f"_{name}_pb2")):
            _replace_once(
                folder / f"{name}_pb2_grpc{ending}",
                f"import {name}_pb2 as {alias}\n",
                f"from {self.folder} import {name}_pb2 as {alias}\n",
            )


def _names_in(package: str) -> tuple[str, ...]:
    return tuple(sorted(file.stem for file in (Path(__file__).parent / package).glob("*.proto")))


PROTOS = (
    # Compiled as plain `csi.proto`, the name under which every CSI program registers it.
    Protos(
        "csi_spec",
        ("csi",),
        as_plain_files=True,
        rpcs="mockdriver/client/csi_rpcs.py",
        rpc_names="mockdriver/client/names_of_rpcs.py",
    ),
    Protos("kubelet_spec", _names_in("kubelet_spec")),
    Protos("mockdriver/relay", ("relay",)),
    Protos(
        "mockdriver/control/v1",
        _names_in("mockdriver/control/v1"),
        rpcs="mockdriver/client/control_rpcs.py",
        renamed_messages=("cloud",),
    ),
)

GENERATED = tuple(path for protos in PROTOS for path in protos.generated())
"""What is made of all .proto files, as paths from the root of the project."""

SCENARIOS_SOURCE = "scenarios"
SCENARIOS_IN_WHEEL = "mockdriver/scenarios"


class CompileProto(BuildHookInterface):  # type: ignore[type-arg]  # hatchling ships no config type
    """Hatchling calls `initialize` before, and `finalize` after, each wheel is put together."""

    PLUGIN_NAME = "custom"

    def initialize(self, version: str, build_data: dict[str, Any]) -> None:
        """Compile the protos; `version` is hatchling's word for the kind: editable or standard."""
        root = Path(self.root)
        if version == "editable":
            for protos in PROTOS:
                protos.compile(root, root)
            return
        self._folder = tempfile.TemporaryDirectory()
        included = build_data["force_include"]
        for protos in PROTOS:
            protos.compile(root, Path(self._folder.name))
            for path in protos.generated():
                included[str(Path(self._folder.name) / path)] = path
        included[str(root / SCENARIOS_SOURCE)] = SCENARIOS_IN_WHEEL

    def finalize(self, version: str, *_: object) -> None:
        """Remove the temporary folder of `initialize`."""
        if version != "editable":
            self._folder.cleanup()


def _protoc(source: Path, target: Path, files: list[str]) -> FileDescriptorSet:
    """Compile files, and return what describes them and those that they import."""
    # Build requirements: absent when this file is only imported.
    from google.protobuf.descriptor_pb2 import FileDescriptorSet
    from grpc_tools import protoc

    descriptors = target / "descriptors"
    status = protoc.main(
        [
            "protoc",
            f"--proto_path={source}",
            f"--proto_path={resources.files('grpc_tools') / '_proto'}",
            f"--python_out={target}",
            f"--grpc_python_out={target}",
            f"--plugin=protoc-gen-mypy={_plugin('protoc-gen-mypy')}",
            f"--mypy_out=quiet:{target}",
            f"--plugin=protoc-gen-mypy_grpc={_plugin('protoc-gen-mypy_grpc')}",
            # The server and its clients are synchronous: stubs for asyncio would be noise.
            f"--mypy_grpc_out=quiet,only_sync:{target}",
            f"--descriptor_set_out={descriptors}",
            "--include_imports",
            "--include_source_info",
            *files,
        ]
    )
    if status != 0:
        raise RuntimeError(f"protoc could not compile {', '.join(files)}: status {status}")
    described = FileDescriptorSet.FromString(descriptors.read_bytes())
    descriptors.unlink()
    return described


def _rpcs(described: FileDescriptorSet, files: list[str], place: str) -> str:
    """Return a module with a class for each service in `files`, and in it all RPCs with types.

    `place` is the folder of the files that lie at none by their names.
    """
    modules = {
        f".{file.package}.{message.name}": (place if file.name in files else "")
        + file.name.removesuffix(".proto")
        for file in described.file
        for message in file.message_type
    }
    ours = [file for file in described.file if file.name in files]
    rpcs = [rpc for file in ours for service in file.service for rpc in service.method]
    used = {modules[name] for rpc in rpcs for name in (rpc.input_type, rpc.output_type)}
    services = ", ".join(service.name for file in ours for service in file.service)
    return "\n".join(
        [
            '"""Written by hatch_build.py."""',
            *(f"import {name.replace('/', '.')}_pb2 as {_alias(name)}" for name in sorted(used)),
            "from collections.abc import Mapping, Sequence",
            "from typing import Literal, TypedDict",
            "from mockdriver.client.encoding import Code, CodeFilter, Duration",
            "from mockdriver.client.rpc import Connection, Rpc, StreamRpc",
            *(line for file in ours for line in _classes(file, modules)),
            *(line for file in ours for line in _keywords(file)),
            f"SERVICES = ({services},)\n",
        ]
    )


def _names(described: FileDescriptorSet) -> str:
    """Return a module with the names of all RPCs, of what some have in common, and of codes."""
    from grpc import StatusCode

    services = [service for file in described.file for service in file.service]
    names = [rpc.name for service in services for rpc in service.method]
    words = [re.findall("[A-Z][a-z]+", name) for name in names]
    begins = {"".join(item[:count]) + "*" for item in words for count in range(len(item))}
    ends = {"*" + "".join(item[count:]) for item in words for count in range(1, len(item))}
    codes = [code.name for code in StatusCode]
    # Go's names too, which are what many people have at hand.
    in_go = [code.title().replace("_", "") for code in codes if code not in ("OK", "CANCELLED")]
    spellings = [*codes, "Canceled", *in_go]
    types = {
        "RpcName": names,
        "RpcPattern": sorted(begins | ends),
        "CodeName": spellings,
        "OtherCode": [f"!{code}" for code in spellings],
    }
    lines = (f"{name} = Literal{values}\n" for name, values in types.items())
    return "".join(['"""Written by hatch_build.py."""\nfrom typing import Literal\n', *lines])


KEYWORDS = {"Fault": "FaultFields", "CallFilter": "CallConditions"}
"""Messages whose fields the client takes as keyword arguments, and the type that these have."""

_NO_KEYWORDS = {"rpc", "cloud_api", "matched", "acted"}
"""What such a call is about stands first, and the counters are read only."""

_TYPES = {1: "float", 3: "int", 5: "int", 8: "bool", 9: "str", 11: "Mapping[str, object]"}
"""By the numbers of the types in descriptor.proto; the only messages are maps."""

_TYPES_BY_NAME = {
    "calls": "int | str",
    "code": "Code",
    "delay": "Duration",
    "details": "Sequence[Mapping[str, object]]",
    "lifetime": "Duration",
    "when": 'Literal["before", "after"]',
}


def _keywords(file: FileDescriptorProto) -> Iterator[str]:
    """Yield the lines of the types of a file's messages that are taken as keyword arguments."""
    comments = _comments(file)
    for at, message in enumerate(file.message_type):
        if message.name in KEYWORDS:
            yield f"\nclass {KEYWORDS[message.name]}(TypedDict, total=False):"
            for nth, field in enumerate(message.field):
                if field.name not in _NO_KEYWORDS:
                    type = _TYPES_BY_NAME.get(field.name, _TYPES[field.type])
                    if (message.name, type) == ("CallFilter", "Code"):
                        type = "CodeFilter"
                    yield f"    {field.name}: {type}"
                    # The numbers are those of `message_type` and `field` in descriptor.proto.
                    if comment := comments.get((4, at, 2, nth)):
                        yield f"    {comment!r}"


def _comments(file: FileDescriptorProto) -> dict[tuple[int, ...], str]:
    return {
        tuple(item.path): " ".join(item.leading_comments.split())
        for item in file.source_code_info.location
    }


def _classes(file: FileDescriptorProto, modules: Mapping[str, str]) -> Iterator[str]:
    """Yield the lines of the classes of a file's services."""
    comments = _comments(file)
    for at, service in enumerate(file.service):
        yield f"\nclass {service.name}:"
        yield "    def __init__(self, connection: Connection) -> None:"
        for nth, rpc in enumerate(service.method):
            request, response = (
                f"{_alias(modules[name])}.{name.rpartition('.')[2]}"
                for name in (rpc.input_type, rpc.output_type)
            )
            kind = "StreamRpc" if rpc.server_streaming else "Rpc"
            path = f'"/{file.package}.{service.name}/{rpc.name}"'
            yield f"        self.{rpc.name} = {kind}(connection, {path}, {request}, {response})"
            # The numbers are those of the fields `service` and `method` in descriptor.proto.
            if comment := comments.get((6, at, 2, nth)):
                yield f"        {comment!r}"


def _alias(module: str) -> str:
    return module.rpartition("/")[2] + "_pb2"


def _plugin(name: str) -> Path:
    """Path of a protoc plugin of the mypy-protobuf that this interpreter imports.

    PATH is no guide: pip's isolated build has its own copy, and a venv need not be activated.
    """
    for file in metadata.files("mypy-protobuf") or ():
        if file.stem == name:
            return Path(str(file.locate())).resolve()
    raise RuntimeError(f"mypy-protobuf is installed without its program {name}")


def _remove_once(path: Path, pattern: re.Pattern[str]) -> None:
    text, count = pattern.subn("", path.read_text(encoding="utf-8"))
    if count != 1:
        raise RuntimeError(f"{path.name}: expected one match of {pattern.pattern!r}, found {count}")
    path.write_text(text, encoding="utf-8")


def _replace_once(path: Path, found: str, wanted: str) -> None:
    text = path.read_text(encoding="utf-8")
    count = text.count(found)
    if count != 1:
        raise RuntimeError(f"{path.name}: expected the line {found.strip()!r} once, found {count}")
    path.write_text(text.replace(found, wanted), encoding="utf-8")
