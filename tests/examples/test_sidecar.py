"""Follow docs/guides/test-a-go-sidecar.md in a copy of examples/sidecar. It needs micromamba."""

import os
import re
import shutil
import signal
import tempfile
from contextlib import suppress

import psutil
import pytest
import yaml

from tests.docs.blocks import ROOT, blocks_of
from tests.docs.transcripts import matches
from tests.go.go_commands import (
    MOCKDRIVER,
    assert_formatted_and_vetted,
    assert_passes_staticcheck,
    go_variables,
    run,
)
from tests.waiting import wait_until

pytestmark = [pytest.mark.extended, pytest.mark.go, pytest.mark.micromamba, pytest.mark.slow]

EXAMPLE = ROOT / "examples" / "sidecar"
WORKFLOW = EXAMPLE / ".github" / "workflows" / "test.yml"
GUIDE = blocks_of("docs/guides/test-a-go-sidecar.md")
START, EXPLORE, FAIL, SWITCH = (block for block in GUIDE if block.language == "sh")


def variables():
    """Return the environment of a user who has a real cluster. Any use of that cluster fails."""
    inherited = go_variables()
    return {
        **inherited,
        "PATH": f"{MOCKDRIVER.parent}:{inherited['PATH']}",
        "KUBECONFIG": "/nonexistent/kubeconfig",
        "USE_EXISTING_CLUSTER": "true",
    }


def shell(script, directory, *, status=0, **settings):
    result = run(directory, "sh", "-ec", script, **variables() | settings)
    assert result.returncode == status, result.stdout
    return result.stdout.rstrip("\n")


def assert_documented(output, commands):
    """Compare output with the block that follows the commands in the guide."""
    documented = GUIDE[GUIDE.index(commands) + 1].text.rstrip("\n")
    assert matches(documented, output), f"the guide shows:\n{documented}\nit prints:\n{output}"


@pytest.fixture(scope="module")
def first_run(tmp_path_factory):
    """The reader's copy of the example, and the output of the guide's first commands."""
    directory = tmp_path_factory.mktemp("sidecar")
    (directory / "mockdriver").symlink_to(ROOT)
    yield directory / "my-tests", shell(START.text, directory)
    shutil.rmtree(directory)  # the programs take over 500 MB


@pytest.fixture
def copy(first_run, tmp_path):
    """A copy that the test may edit, with the programs of the first run."""
    original, _ = first_run
    ignored = shutil.ignore_patterns(".envtest")
    directory = shutil.copytree(original, tmp_path / "my-tests", ignore=ignored)
    (directory / ".envtest").symlink_to(original / ".envtest")
    (tmp_path / "mockdriver").symlink_to(ROOT)
    yield directory
    shutil.rmtree(directory)


def test_example_passes(first_run):
    _, output = first_run

    assert_documented(output, START)
    assert "warning" not in output


def test_explore_reaches_every_fault_and_finds_nothing(copy):
    assert_documented(shell(EXPLORE.text, copy), EXPLORE)


def test_leak_fails_the_test_with_the_users_own_api_server(copy):
    source = copy / "attacher_test.go"
    deletion = r"\tcheck\(t, c.Delete.*\n\tc.waitForDeletion.*\n"
    source.write_text(re.sub(deletion, "", source.read_text(), count=1))
    assets = (copy / ".envtest").rename(copy / "assets")

    output = shell(FAIL.text, copy, status=2, KUBEBUILDER_ASSETS=str(assets / "bin"))

    assert_documented(output, FAIL)
    assert not (copy / ".envtest").exists()


def test_another_released_sidecar_builds(copy):
    shell(SWITCH.text, copy)

    assert "--csi-address" in shell("bin/csi-provisioner --help || true", copy)


def test_no_process_survives_a_kill_of_the_process_group(copy):
    with tempfile.TemporaryDirectory() as temporary:  # a killed test cannot remove its files
        shell("go test -c -o sidecar.test", copy)
        tests = psutil.Popen(
            ["./sidecar.test", "-test.run=TestAttachAndDetach", "-test.count=100"],
            cwd=copy,
            env={**variables(), "KUBEBUILDER_ASSETS": ".envtest/bin", "TMPDIR": temporary},
            start_new_session=True,
        )
        try:
            children, kubeconfig = wait_until(lambda: started_by(tests), "the attacher starts")
        finally:
            os.killpg(tests.pid, signal.SIGKILL)
            tests.wait()
        try:
            wait_until(lambda: not any(map(is_alive, children)), f"{children} exit")
        finally:
            for child in filter(is_alive, children):
                child.kill()

    assert kubeconfig.startswith(temporary)


def started_by(tests):
    """Return the children and the attacher's KUBECONFIG, once all three programs are running."""
    with suppress(psutil.Error, KeyError):
        children = {child.name(): child for child in tests.children()}
        if children.keys() >= {"etcd", "kube-apiserver", "csi-attacher"}:
            return list(children.values()), children["csi-attacher"].environ()["KUBECONFIG"]
    return None


def is_alive(process):
    with suppress(psutil.NoSuchProcess):
        return process.is_running() and process.status() != psutil.STATUS_ZOMBIE
    return False


def test_workflow_runs_the_make_commands_of_the_guide():
    steps = yaml.safe_load(WORKFLOW.read_text())["jobs"]["test"]["steps"]

    commands = [step["run"] for step in steps if step.get("run", "").startswith("make")]

    assert commands == [START.lines[-1], *EXPLORE.lines]


def test_workflow_passes_actionlint(tmp_path):
    install = "micromamba create -yq -p ./env --override-channels -c conda-forge actionlint=1.7.12"

    shell(f'{install}; env/bin/actionlint "$WORKFLOW"', tmp_path, WORKFLOW=str(WORKFLOW))


def test_module_is_tidy_and_passes_the_linters():
    shell("go mod tidy -diff", EXAMPLE)
    assert_formatted_and_vetted(EXAMPLE)
    assert_passes_staticcheck(EXAMPLE)
