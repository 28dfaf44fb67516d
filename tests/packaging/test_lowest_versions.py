"""mockdriver installs and runs in an existing environment with the lowest declared versions."""

import ast
import shutil
from pathlib import Path

import pytest

from hatch_build import PROTOS, VERSION_CHECKS
from tests.packaging.installing import install, pip, run
from tests.packaging.tree import ROOT

EXTRAS = "[dashboard,metrics,sidecar,pytest]"


@pytest.fixture(scope="module")
def environment(environment):
    """Remove the lockfile's constraint on installed packages. Build tools stay pinned."""
    return {name: value for name, value in environment.items() if name != "PIP_CONSTRAINT"}


@pytest.fixture(scope="module")
def python(environment, tmp_path_factory):
    lock = f"--requirement={ROOT}/requirements/lowest.lock"
    return install(lock, tmp_path_factory.mktemp("lowest"), environment, "--no-compile")


@pytest.fixture
def add(python, environment, tmp_path):
    """Return a function that installs mockdriver and asserts that no other package changes."""

    def packages():
        return set(python.parents[1].glob("lib/*/site-packages/*.dist-info"))

    def add(requirement):
        pip("--python", python, "uninstall", "--yes", "mockdriver", cwd=tmp_path, env=environment)
        before = packages()
        pip("--python", python, "install", requirement, cwd=tmp_path, env=environment)
        assert [path.name.split("-")[0] for path in packages() ^ before] == ["mockdriver"]

    return add


@pytest.mark.extended
@pytest.mark.packaging
def test_user_tests_pass_with_the_lowest_dependency_versions(
    python, add, wheel, environment, tmp_path
):
    add(f"{wheel}{EXTRAS}")
    shutil.copy(Path(__file__).with_name("user_project.py"), tmp_path / "test_project.py")

    assert "6 passed" in run(python, "-m", "pytest", "-W", "error", cwd=tmp_path, env=environment)


@pytest.mark.extended
@pytest.mark.packaging
def test_package_installs_from_a_git_url(python, add, pinned_url, tmp_path):
    add(f"mockdriver{EXTRAS} @ {pinned_url}")

    played = run(python.with_name("mockdriver"), "play", "kep-6011-example", cwd=tmp_path)
    assert "effective_limit: 21" in played


def statements(path):
    """Return generated code without its version check, imports and redundant base classes."""
    text = path.read_text().replace("(object):", ":").replace("forward_names(globals())", "")
    for check in VERSION_CHECKS.values():
        text = check.sub("", text)
    body = ast.parse(text).body
    return [ast.unparse(node) for node in body if not isinstance(node, ast.Import | ast.ImportFrom)]


@pytest.mark.extended
@pytest.mark.packaging
def test_oldest_supported_protoc_generates_identical_stubs(python, tmp_path):
    """The build removes the checks that reject a protobuf or gRPC runtime older than protoc.

    That is safe only if the oldest supported protoc generates the same code.
    """
    for protos in PROTOS:
        package = ROOT / protos.directory
        root = package if protos.use_bare_names else ROOT
        options = [f"-I{root}", "--python_out=.", "--grpc_python_out=."]
        files = [package / f"{name}.proto" for name in protos.names]
        run(python, "-m", "grpc_tools.protoc", *options, *files, cwd=tmp_path)
        for name in (name + ending for name in protos.names for ending in VERSION_CHECKS):
            oldest = tmp_path / package.relative_to(root) / name
            assert statements(oldest) == statements(package / name)


def test_only_the_descriptors_module_uses_is_repeated():
    """protobuf 5 lacks `FieldDescriptor.is_repeated`, so only descriptors.py may use it.

    Other tests would miss a use elsewhere, because most of them run only on protobuf 7.
    """
    files = (ROOT / "mockdriver").rglob("*.py")

    assert [file.name for file in files if ".is_repeated" in file.read_text()] == ["descriptors.py"]
