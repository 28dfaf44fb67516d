"""The Go module in go/ passes its tests and linters, and cleans up after itself.

Most tests build it from the example module, whose grpc version the other Go programs share.
"""

import subprocess
import tempfile
from contextlib import suppress
from pathlib import Path

import pytest

from tests.go.go_client import EXAMPLE
from tests.go.go_commands import (
    assert_formatted_and_vetted,
    assert_passes_staticcheck,
    go_test,
    go_variables,
    output_of,
)
from tests.packaging.tree import ROOT
from tests.waiting import wait_until

pytestmark = [pytest.mark.go, pytest.mark.slow]

MODULE = "example.com/mockdriver"


@pytest.fixture
def temporary():
    """A TMPDIR whose path is short enough for sockets."""
    with tempfile.TemporaryDirectory(prefix="go-") as directory:
        yield Path(directory)


def leftovers(directory):
    """Return the files in `directory`, and the command lines that mention it."""
    found = [str(path) for path in directory.iterdir()]
    for path in Path("/proc").glob("[0-9]*/cmdline"):
        with suppress(OSError):
            if f"{directory}/" in (command := path.read_text(errors="replace")):
                found.append(command)
    return found


def test_module_passes_its_tests_and_leaves_nothing_behind(temporary):
    output = go_test(EXAMPLE, MODULE, TMPDIR=str(temporary))

    assert "--- PASS: Example" in output
    assert leftovers(temporary) == []


@pytest.mark.extended
def test_module_works_with_its_lowest_dependency_versions():
    output_of(ROOT / "go", "go", "mod", "tidy", "-diff")

    assert "--- PASS: Example" in go_test(ROOT / "go")


@pytest.mark.extended
def test_killed_test_binary_leaves_nothing_behind(temporary, tmp_path):
    binary = tmp_path / "tests"
    output_of(EXAMPLE, "go", "test", "-vet=off", "-c", "-o", binary, MODULE)
    command = [binary, "-test.run=TestNetworkInterfaces", "-test.count=1000000"]

    with subprocess.Popen(command, env={**go_variables(), "TMPDIR": str(temporary)}) as process:
        try:
            wait_until(lambda: list(temporary.glob("*/csi.sock")), "the server starts")
        finally:
            process.kill()

    wait_until(lambda: not leftovers(temporary), "the server and its directory are gone")


@pytest.mark.extended
def test_server_inherits_settings_but_not_the_endpoints_of_another_server(temporary):
    variables = {
        "CSI_ENDPOINT": str(temporary / "csi.sock"),
        "MOCKDRIVER_ENDPOINT": str(temporary / "csi.sock"),
        "MOCKDRIVER_CONTROL_ENDPOINT": str(temporary / "control.sock"),
        "MOCKDRIVER_STATE": str(temporary / "state.db"),
    }

    assert "--- PASS: Example" in go_test(EXAMPLE, "-run=Example", MODULE, **variables)
    assert (temporary / "state.db").exists()


def test_module_passes_gofmt_and_go_vet():
    assert_formatted_and_vetted(EXAMPLE, MODULE)


@pytest.mark.extended
def test_module_passes_staticcheck():
    assert_passes_staticcheck(EXAMPLE, MODULE)
