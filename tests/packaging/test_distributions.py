"""The wheel and the sdist have the right contents, and the wheel runs in a clean environment."""

from __future__ import annotations

import tarfile
import zipfile
from pathlib import Path

import pytest

from hatch_build import GENERATED
from mockdriver import __version__
from tests.packaging.installing import only, pip, run
from tests.packaging.tree import ROOT, copy_to, files

pytestmark = pytest.mark.packaging

PACKAGES = ("csi_spec", "kubelet_spec", "mockdriver")
PROTOS = {"csi_spec/csi.proto", "kubelet_spec/pluginregistration.proto"}

# Runs in the installed environment. It uses the generated modules and prints their locations.
IMPORT_SCRIPT = """
import pathlib
import csi_spec, kubelet_spec, mockdriver
from csi_spec import csi_pb2, csi_pb2_grpc
assert csi_pb2.NodeGetInfoRequest(controller_get_node_info=True).ByteSize() == 2
assert csi_pb2_grpc.ControllerServicer.ControllerGetNodeInfo
from kubelet_spec import pluginregistration_pb2, pluginregistration_pb2_grpc
assert pluginregistration_pb2_grpc.RegistrationStub
for module in (mockdriver, csi_spec, csi_pb2, kubelet_spec, pluginregistration_pb2):
    print(pathlib.Path(module.__file__).resolve())
"""


@pytest.mark.extended
@pytest.mark.parametrize("command", [["mockdriver"], ["python", "-m", "mockdriver"]])
def test_installed_wheel_prints_its_version(
    installation: Path, command: list[str], tmp_path: Path
) -> None:
    program, *arguments = command

    output = run(installation / "bin" / program, *arguments, "--version", cwd=tmp_path)

    assert __version__ in output


@pytest.mark.extended
def test_modules_are_imported_from_the_installed_wheel(installation: Path, tmp_path: Path) -> None:
    output = run(installation / "bin" / "python", "-c", IMPORT_SCRIPT, cwd=tmp_path)

    assert len(output.split()) == 5
    assert all(Path(line).is_relative_to(installation.resolve()) for line in output.split())


@pytest.mark.extended
def test_installed_wheel_lists_the_built_in_scenarios(installation: Path, tmp_path: Path) -> None:
    output = run(installation / "bin" / "mockdriver", "scenarios", cwd=tmp_path)

    for path in scenario_files():
        assert path.stem in output


@pytest.mark.extended
def test_installed_wheel_supports_the_dashboard_and_metrics(
    installation: Path, tmp_path: Path
) -> None:
    code = "import mockdriver.metrics.metrics, mockdriver.dashboard.app as app; print(app.STATIC)"
    static = Path(run(installation / "bin" / "python", "-c", code, cwd=tmp_path).strip())

    assert static.is_relative_to(installation.resolve())
    expected = {path.name for path in (ROOT / "mockdriver" / "dashboard" / "static").iterdir()}
    assert {path.name for path in static.iterdir()} == expected


@pytest.mark.extended
def test_pip_builds_the_same_wheel_without_changing_the_clone(
    wheel: Path, environment: dict[str, str], tmp_path: Path
) -> None:
    clone = copy_to(tmp_path / "clone")

    pip("wheel", "--quiet", "--no-deps", clone, cwd=tmp_path, env=environment)

    built = only(tmp_path.glob("*.whl"))
    assert zipfile.ZipFile(built).namelist() == zipfile.ZipFile(wheel).namelist()
    remaining = {path.relative_to(clone) for path in clone.rglob("*") if path.is_file()}
    assert {path for path in remaining if "__pycache__" not in path.parts} == set(files())


def test_wheel_contains_only_packages_stubs_and_scenarios(
    wheel: Path,
) -> None:
    names = set(zipfile.ZipFile(wheel).namelist())

    assert set(GENERATED) <= names
    assert {f"{package}/py.typed" for package in PACKAGES} <= names
    assert names >= PROTOS
    assert {f"mockdriver/{path}" for path in scenario_files()} <= names
    python_files = {str(path) for path in files() if path.parts[0] in PACKAGES}
    assert python_files <= names
    tops = {name.split("/")[0] for name in names}
    assert tops == {*PACKAGES, f"mockdriver-{__version__}.dist-info"}


def test_sdist_contains_sources_but_no_generated_files(sdist: Path) -> None:
    with tarfile.open(sdist) as archive:
        names = {str(Path(*Path(name).parts[1:])) for name in archive.getnames()}

    assert PROTOS | {"hatch_build.py", "pyproject.toml", "LICENSE", "Dockerfile"} <= names
    assert {str(path) for path in scenario_files()} <= names
    assert [name for name in names if name.endswith(GENERATED)] == []


def scenario_files() -> list[Path]:
    found = [path for path in files() if path.parts[0] == "scenarios" and path.suffix == ".yaml"]
    assert found
    return found
