"""The top-level `mockdriver` command: version, help and usage errors."""

from __future__ import annotations

import re
import signal
import sys
from pathlib import Path

import click
import pytest
from click.testing import CliRunner

import mockdriver
from mockdriver.cli import COMMANDS, main
from tests.cli.program import run

SCRIPT = str(Path(sys.executable).with_name("mockdriver"))
MODULE = (sys.executable, "-m", "mockdriver")


@pytest.mark.parametrize("command", [(SCRIPT,), MODULE], ids=["script", "module"])
def test_the_version_is_printed(command: tuple[str, ...]) -> None:
    result = run(*command, "--version")

    assert result.returncode == 0
    assert result.stdout == f"mockdriver {mockdriver.__version__}\n"
    assert result.stderr == ""


def invoke(*arguments: str) -> tuple[int, str]:
    """Run the program in this process, and return its exit code and combined output."""
    result = CliRunner().invoke(main, arguments)
    return result.exit_code, result.output


@pytest.mark.parametrize("arguments", [(), ("-h",), ("--help",)])
def test_help_lists_all_commands(arguments: tuple[str, ...]) -> None:
    code, output = invoke(*arguments)

    assert code == (0 if arguments else 2)
    listed = re.findall(r"^  (\w\S*) +\w", output.partition("Run the driver:")[2], re.MULTILINE)
    assert listed == [command for command in COMMANDS if command != "pin-volume"]
    assert output.index("  ctl ") < output.index("Optional tools:") < output.index("  explore ")


@pytest.mark.parametrize("name", [name for name in COMMANDS if name != "pin-volume"])
def test_command_summary_matches_the_first_line_of_its_help(name: str) -> None:
    command = main.get_command(click.Context(main), name)

    assert COMMANDS[name].summary == command.help.partition("\n")[0]


def test_top_level_help_imports_no_command_module() -> None:
    script = (
        "import sys; from mockdriver.cli import main; main(['--help'], standalone_mode=False); "
        "print([name for name in sys.modules if name.startswith(('mockdriver.cli.', 'grpc'))])"
    )

    assert run(sys.executable, "-c", script).stdout.endswith("\n[]\n")


def test_hidden_command_is_not_suggested() -> None:
    assert "pin-volume" not in invoke("pin-volum")[1]


@pytest.mark.parametrize("command", COMMANDS)
def test_every_command_and_option_has_help(command: str) -> None:
    code, output = invoke(command, "-h")

    assert code == 0
    assert re.match(rf"Usage: .*{command} \[OPTIONS\]", output)
    assert len(output.splitlines()[2].strip()) > 20
    for option in re.findall(r"^  (--[a-z-]+)", output, re.MULTILINE):
        # click puts the help beside the option, or below it if the option is long.
        described = re.search(rf"^  {option}.*(\n {{10,}})? {{2}}\w", output, re.MULTILINE)
        assert described, f"{option} has no help"


@pytest.mark.parametrize(("typo", "suggestion"), [("chek", "check"), ("PLAY", "play")])
def test_unknown_command_gets_a_suggestion(typo: str, suggestion: str) -> None:
    code, output = invoke(typo)

    assert code == 2
    assert f'unknown command "{typo}", did you mean' in output
    assert f'did you mean "{suggestion}"?' in output


def test_unknown_option_gets_a_suggestion() -> None:
    code, output = invoke("serve", "--scenarios", "x")

    assert code == 2
    assert re.search("Did you mean .*'--scenario'", output)


def test_failed_startup_leaves_the_signal_mask_unchanged(tmp_path) -> None:
    before = signal.pthread_sigmask(signal.SIG_BLOCK, ())

    # The scenario is loaded while the signals are blocked.
    code, output = invoke("serve", "--scenario", f"{tmp_path}/none", "--endpoint", f"{tmp_path}/s")

    assert (code, "No such file" in output) == (2, True)
    assert signal.pthread_sigmask(signal.SIG_BLOCK, ()) == before
