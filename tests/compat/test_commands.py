"""The flags and `ctl` commands of the release at commit ae3c9b1 still work."""

import json
import shlex
from pathlib import Path

import pytest
from click.testing import CliRunner

from mockdriver.cli import main
from mockdriver.cli.ctl import deprecated
from mockdriver.testing import start
from tests.cli.ctl.runner import ctl
from tests.compat.surface import differences

RELEASE = Path(__file__).parent / "ae3c9b1"
SURFACE = json.loads((RELEASE / "surface.json").read_text())


@pytest.fixture
def new_driver():
    """Start a new server instead of reusing one from the fixture pool.

    The recorded output includes attachment numbers, and a reset does not restart their sequence.
    """
    with start() as driver:
        yield driver


def test_ctl_commands_of_an_earlier_release_give_the_recorded_results(new_driver):
    """Replay the commands in ctl.jsonl, and compare their output with the recorded output.

    The file omits times, human-readable messages and the changes in the upgrade steps.
    """
    new_driver.csi.identity.Probe()
    new_driver.csi.controller.ControllerGetNodeInfo(node_id="i-worker-2")
    changed = []
    for recorded in map(json.loads, (RELEASE / "ctl.jsonl").read_text().splitlines()):
        command = recorded["command"]
        done = ctl(*shlex.split(command), "-o", "json", "--endpoint", new_driver.endpoint)

        assert done.exit_code == recorded["exit_code"], done.stderr
        has_warning = done.stderr.startswith("warning: this syntax is deprecated; use: ")
        assert has_warning != command.startswith("faults remove"), command
        if recorded["output"]:
            changed += differences(recorded["output"], done.data, command)

    assert changed == []


def test_ctl_snapshots_names_the_command_for_volume_snapshots(mockdriver):
    done = ctl("snapshots", "--endpoint", mockdriver.endpoint)

    assert done.exit_code == 0
    assert "mockdriver ctl call ListDiskSnapshots" in done.stderr


def test_every_former_ctl_command_and_option_has_an_alias():
    for line in SURFACE["commands"] + SURFACE["flags"]:
        _, program, *words = line.replace("VALUE", "a=b").split()
        if program == "ctl" and " ".join(words[:2]) not in deprecated.REMOVED:
            [command] = deprecated.translate(words, current=())

            assert {word for word in command if word[0] == "-"} <= {"-f", "--follow", "--count"}


def test_deprecation_warning_names_the_replacement_and_stays_out_of_stdout(mockdriver):
    done = ctl("--endpoint", mockdriver.endpoint, "calls", "--code", "!OK", "--count")

    assert done.stdout == "0\n"
    assert done.stderr.endswith("use: mockdriver ctl calls 'code=!OK' --count\n")


def test_deprecated_ctl_command_supports_yaml_output(mockdriver):
    done = ctl("type", "shared-25", "--output", "yaml", "--endpoint", mockdriver.endpoint)

    assert done.lines[:2] == ["name: shared-25", "slots: 25"]


@pytest.mark.parametrize(
    "command", ["instances i-worker-1", "faults", "calls Probe --count", "hold Probe", "release"]
)
def test_current_ctl_commands_print_no_deprecation_warning(mockdriver, command):
    done = ctl(*command.split(), "--endpoint", mockdriver.endpoint)

    assert done.exit_code == 0
    assert "deprecated" not in done.stderr


@pytest.mark.parametrize(
    ("command", "error"),
    [
        ("faults change f --times 3", "use `ctl call UpdateFault"),
        ("zones ad z", 'did you mean "add"'),
        ("zones add a b", 'unexpected argument "b"'),
        ("disks add d --size-gib", "option --size-gib requires a value"),
        ("disks add d --tag x", "option --tag expects KEY=VALUE"),
        ("disks add d --colour", "--colour"),
    ],
)
def test_invalid_commands_are_usage_errors(tmp_path, command, error):
    done = ctl("--endpoint", str(tmp_path / "s"), *command.split())

    assert done.exit_code == 2
    assert error in done.stderr


def test_deprecated_ctl_aliases_are_hidden_from_help():
    assert "restart-driver" not in ctl("--help").stdout
    assert "--force" not in ctl("attach", "--help").stdout
    assert "--capability-number" not in CliRunner().invoke(main, ["serve", "--help"]).stdout


def test_capability_number_flag_accepts_the_number_in_the_csi_spec(serve):
    server = serve("--capability-number", "controller.GET_NODE_INFO=18")

    assert "--capability-number is deprecated" in server.log()


def test_capability_number_flag_rejects_a_number_that_differs_from_the_spec(serve):
    server = serve(variables={"MOCKDRIVER_CAPABILITY_NUMBER": "GET_NODE_INFO=99"}, ready=False)

    assert server.exit_code() == 2
    assert "CSI 1.14.0 assigned GET_NODE_INFO=18" in server.log()
