"""The build hook. It compiles the .proto files and adds the built-in scenarios to the wheel.

An editable install writes the generated modules next to their .proto files, where .gitignore
excludes them. A wheel build uses a temporary directory and does not change the source tree.
"""

from __future__ import annotations

import re
import runpy
import tempfile
from importlib import metadata, resources
from pathlib import Path
from typing import TYPE_CHECKING, Any, NamedTuple

from hatchling.builders.hooks.plugin.interface import BuildHookInterface

if TYPE_CHECKING:
    from google.protobuf.descriptor_pb2 import FileDescriptorSet

# hatchling loads this file by path, so the project root is not on sys.path.
_client_generator = runpy.run_path(str(Path(__file__).parent / "tools" / "client_generator.py"))

VERSION_CHECKS = {
    "_pb2.py": re.compile(r"_runtime_version\.ValidateProtobufRuntimeVersion\(.*?\)\n", re.DOTALL),
    "_pb2_grpc.py": re.compile(r"GRPC_GENERATED_VERSION = .*?\n    \)\n", re.DOTALL),
}
"""The generated statements that reject a runtime older than the generator. The build removes them.

Without these statements, the code is identical to the output of the oldest supported protoc, as
tests/packaging/test_lowest_versions.py verifies. The build cannot use that protoc, because it has
no wheels for recent Python versions, and its output triggers a warning on protobuf 6.30.
"""


class Protos(NamedTuple):
    """The .proto files of one package. All paths are relative to the project root.

    This is not a dataclass, because dataclasses fail in a module that hatchling loads by path.
    """

    directory: str
    names: tuple[str, ...]
    use_bare_names: bool = False
    """Whether to compile each file under its bare name, without the package directory."""
    rpcs: str | None = None
    """The path of the module to generate with typed client classes for these services, if any."""
    rpc_names: str | None = None
    """The path of the module to generate with only the RPC names, if any.

    It serves code that needs the names but must not import the protobuf messages.
    """
    renamed_messages: tuple[str, ...] = ()
    """The .proto files with renamed messages.

    Their generated modules also resolve the former names, which mockdriver/deprecated.py lists.
    """

    def generated(self) -> list[str]:
        """Return the paths of the generated files."""
        endings = ("_pb2.py", "_pb2.pyi", "_pb2_grpc.py", "_pb2_grpc.pyi")
        modules = [f"{self.directory}/{name}{ending}" for name in self.names for ending in endings]
        return [*modules, *filter(None, (self.rpcs, self.rpc_names))]

    def compile(self, root: Path, target: Path) -> None:
        """Compile the files under `root`, and write the modules and type stubs under `target`.

        Raises RuntimeError if protoc fails, or if its output lacks a line that must be patched.
        """
        source, output, subdirectory = root, target, f"{self.directory}/"
        if self.use_bare_names:
            source, output, subdirectory = root / self.directory, target / self.directory, ""
        output.mkdir(parents=True, exist_ok=True)
        files = [f"{subdirectory}{name}.proto" for name in self.names]
        descriptors = _protoc(source, output, files)
        for name in self.names:
            for ending, check in VERSION_CHECKS.items():
                _remove_once(target / self.directory / f"{name}{ending}", check)
        for name in self.renamed_messages:
            with (target / self.directory / f"{name}_pb2.py").open("a", encoding="utf-8") as file:
                file.write("from mockdriver.deprecated import forward_names\n")
                file.write("forward_names(globals())\n")
        if self.use_bare_names:
            for name in self.names:
                self._import_from_package(output, name)
        if self.rpcs:
            module = target / self.rpcs
            module.parent.mkdir(parents=True, exist_ok=True)
            prefix = f"{self.directory}/" if self.use_bare_names else ""
            module.write_text(
                _client_generator["rpc_module"](descriptors, files, prefix), encoding="utf-8"
            )
        if self.rpc_names:
            (target / self.rpc_names).write_text(
                _client_generator["names_module"](descriptors), encoding="utf-8"
            )

    def _import_from_package(self, directory: Path, name: str) -> None:
        # The generated gRPC module imports NAME_pb2 as a top-level module. Rewrite that import,
        # because the module is inside a package.
        escaped = name.replace("_", "__")
        for ending, alias in ((".py", f"{escaped}__pb2"), (".pyi", f"_{name}_pb2")):
            _replace_once(
                directory / f"{name}_pb2_grpc{ending}",
                f"import {name}_pb2 as {alias}\n",
                f"from {self.directory} import {name}_pb2 as {alias}\n",
            )


def _names_in(package: str) -> tuple[str, ...]:
    return tuple(sorted(file.stem for file in (Path(__file__).parent / package).glob("*.proto")))


PROTOS = (
    # Compiled as plain `csi.proto`, the name under which every CSI program registers it.
    Protos(
        "csi_spec",
        ("csi",),
        use_bare_names=True,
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
"""All generated files, relative to the project root."""

SCENARIOS_SOURCE = "scenarios"
SCENARIOS_IN_WHEEL = "mockdriver/scenarios"


class CompileProto(BuildHookInterface):  # type: ignore[type-arg]  # hatchling ships no config type
    """hatchling calls `initialize` before it builds a wheel, and `finalize` afterwards."""

    PLUGIN_NAME = "custom"

    def initialize(self, version: str, build_data: dict[str, Any]) -> None:
        """Compile the protos. `version` is the type of build: "editable" or "standard"."""
        root = Path(self.root)
        if version == "editable":
            for protos in PROTOS:
                protos.compile(root, root)
            return
        self._directory = tempfile.TemporaryDirectory()
        included = build_data["force_include"]
        for protos in PROTOS:
            protos.compile(root, Path(self._directory.name))
            for path in protos.generated():
                included[str(Path(self._directory.name) / path)] = path
        included[str(root / SCENARIOS_SOURCE)] = SCENARIOS_IN_WHEEL

    def finalize(self, version: str, *_: object) -> None:
        """Remove the temporary directory."""
        if version != "editable":
            self._directory.cleanup()


def _protoc(source: Path, target: Path, files: list[str]) -> FileDescriptorSet:
    """Compile the files, and return their descriptors and those of their imports."""
    # These are build requirements, which may be missing when a test imports this file.
    from google.protobuf.descriptor_pb2 import FileDescriptorSet
    from grpc_tools import protoc

    descriptor_file = target / "descriptors"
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
            # The server and its clients are synchronous, so asyncio stubs are not needed.
            f"--mypy_grpc_out=quiet,only_sync:{target}",
            f"--descriptor_set_out={descriptor_file}",
            "--include_imports",
            "--include_source_info",
            *files,
        ]
    )
    if status != 0:
        raise RuntimeError(f"protoc could not compile {', '.join(files)}: status {status}")
    descriptors = FileDescriptorSet.FromString(descriptor_file.read_bytes())
    descriptor_file.unlink()
    return descriptors


def _plugin(name: str) -> Path:
    """Return the path of a protoc plugin from this interpreter's mypy-protobuf.

    PATH is unreliable: pip's isolated build has its own copy, and a venv may not be activated.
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


def _replace_once(path: Path, old: str, new: str) -> None:
    text = path.read_text(encoding="utf-8")
    count = text.count(old)
    if count != 1:
        raise RuntimeError(f"{path.name}: expected the line {old.strip()!r} once, found {count}")
    path.write_text(text.replace(old, new), encoding="utf-8")
