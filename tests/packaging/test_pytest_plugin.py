"""The pytest fixtures work in a separate project that has only the wheel installed."""

from __future__ import annotations

import re
import subprocess
import zipfile
from pathlib import Path

import pytest

from tests.packaging.installing import install

pytestmark = pytest.mark.packaging

TESTS = """
import pytest

@pytest.mark.parametrize("nth", range(4))
def test_driver_is_reset_between_tests(mockdriver, nth):
    mockdriver.cloud.attach("i-worker-1", f"vol-{nth}")
    info = mockdriver.csi.controller.ControllerGetNodeInfo(node_id="i-worker-1")
    assert len(info.published_volumes) == 11
    assert mockdriver.calls("ControllerGetNodeInfo").count == 1

@pytest.mark.mockdriver(scenario="small.yaml")
def test_scenario_path_is_relative_to_the_test(mockdriver):
    assert mockdriver.csi.node.NodeGetInfo().node_id == "i-small"

def test_two_drivers_have_different_names(mockdriver_factory):
    names = ["a.example.com", "b.example.com"]
    drivers = [mockdriver_factory(driver_name=name) for name in names]
    assert [driver.csi.identity.GetPluginInfo().name for driver in drivers] == names

def test_that_fails(mockdriver):
    with mockdriver.hold("NodeGetInfo") as held:
        call = mockdriver.csi.node.NodeGetInfo.begin()
        held.wait_for(1)
    assert call.result().node_id == "another"
"""


@pytest.fixture(scope="module")
def python(
    installation: Path, environment: dict[str, str], tmp_path_factory: pytest.TempPathFactory
) -> Path:
    """The Python of an environment with the wheel, pytest, and pytest-xdist."""
    directory = tmp_path_factory.mktemp("with-pytest")
    python = install("pytest", directory, environment, "pytest-xdist")
    [packages] = directory.glob("venv/lib/*/site-packages")
    [installed] = installation.glob("lib/*/site-packages")
    (packages / "installation.pth").write_text(str(installed))
    return python


@pytest.mark.extended
@pytest.mark.parametrize("options", [[], ["-n", "2"]], ids=["alone", "xdist"])
def test_fixtures_work_in_a_user_project(python: Path, options: list[str], tmp_path: Path) -> None:
    (tmp_path / "tests").mkdir()
    (tmp_path / "tests" / "test_orchestrator.py").write_text(TESTS)
    (tmp_path / "tests" / "small.yaml").write_text(
        "scenario: small\ncloud: {instances: [{id: i-small}]}\n"
    )

    result = subprocess.run(
        [python, "-m", "pytest", "--strict-markers", "--strict-config", "-W", "error", *options],
        cwd=tmp_path,
        capture_output=True,
        text=True,
        check=False,
    )

    assert "1 failed, 6 passed" in result.stdout, result.stdout + result.stderr
    assert "timelines of <mockdriver kep-6011-example at unix:" in result.stdout
    assert "NodeGetInfo on i-worker-1 -> OK" in result.stdout


def test_wheel_requires_pytest_only_in_the_pytest_extra(wheel: Path) -> None:
    archive = zipfile.ZipFile(wheel)
    [metadata] = [name for name in archive.namelist() if name.endswith(".dist-info/METADATA")]
    required = re.findall(r"^Requires-Dist: (.*)$", archive.read(metadata).decode(), re.MULTILINE)

    assert [line for line in required if line.startswith("pytest")] == [
        "pytest>=8.0; extra == 'pytest'"
    ]
