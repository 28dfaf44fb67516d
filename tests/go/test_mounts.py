"""The Go module unmounts its driver's volumes before it removes the driver's directory."""

import tempfile
from pathlib import Path

import pytest

from tests.go.go_commands import assert_formatted_and_vetted, copy_example, output_of, run
from tests.mounts.bound_node import private_mount_namespace

pytestmark = [pytest.mark.go, pytest.mark.mounts, pytest.mark.slow, pytest.mark.extended]


@pytest.fixture(scope="module")
def binary(tmp_path_factory):
    module = copy_example(tmp_path_factory.mktemp("go"), Path(__file__).parent / "leaked_mount")
    assert_formatted_and_vetted(module, ".")
    output_of(module, "go", "test", "-vet=off", "-c", "-o", "tests", ".")
    return module / "tests"


@pytest.mark.parametrize(("crash", "volumes"), [("", ""), ("1", ""), ("", "volumes")])
def test_leaked_mount_is_unmounted(binary, tmp_path, crash, volumes):
    (tmp_path / "scenario.yaml").write_text(
        "scenario: a\ncloud: {instances: [{id: i, published: [x]}]}"
    )
    variables = {"PODS": str(tmp_path), "CRASH": crash, "MOCKDRIVER_VOLUMES_DIR": volumes}

    with tempfile.TemporaryDirectory(prefix="go-") as temporary, private_mount_namespace():
        result = run(tmp_path, binary, "-test.run=LeakedMount", TMPDIR=temporary, **variables)

        assert result.returncode == (3 if crash else 0), result.stdout
        assert list((tmp_path / "pod").iterdir()) == []
        assert str(tmp_path) not in Path("/proc/self/mountinfo").read_text()
        assert list(Path(temporary).iterdir()) == []
    assert (tmp_path / "volumes/x/files/file").exists() == bool(volumes)
