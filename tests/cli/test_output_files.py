"""No output option overwrites an input, or a file that holds something else."""

import shlex
from pathlib import Path

import pytest
from click.testing import CliRunner

from mockdriver.cli import main

SCENARIO = "scenario: mine\n"
CONFORMANCE = "conformance --controller-endpoint no.sock --node-id n"
# If the check of the outputs is missing, the unusable endpoint keeps the server from running.
SERVE = "serve --endpoint no/such.sock"
AGENTS = f"{SERVE} --agents 127.0.0.1:1"
CONFLICTS = [
    "play --junit {output} {input}",
    f"{CONFORMANCE} --secrets {{input}} --junit {{output}}",
    *(
        f"explore --junit {{output}} {rest}"
        for rest in (
            "--scenario {input} true",
            "--serve-option=--agent-token-file={input} true",
            "sh {input}",
            "pytest --config={input}",
            "pytest {input}::test",
            "sh -c 'cat <{input}; true'",
        )
    ),
    *(
        f"{command} {flag} {{output}}"
        for flag in ("--state", "--journal", "--ready-file")
        for command in (
            f"{SERVE} --scenario {{input}}",
            f"{AGENTS} --agent-token-file {{input}}",
            f"{AGENTS} --agent-tls-cert {{input}} --agent-tls-key key",
            f"{AGENTS} --agent-tls-key {{input}} --agent-tls-cert cert",
        )
    ),
    f"{SERVE} --state {{input}} --journal {{output}}",
    f"{SERVE} --journal {{input}} --ready-file {{output}}",
]


@pytest.fixture(autouse=True)
def _directory(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)


def run(command):
    return CliRunner().invoke(main, shlex.split(command), catch_exceptions=False)


def assert_refused(command, file, message, content=SCENARIO):
    Path(file).parent.mkdir(parents=True, exist_ok=True)
    Path(file).write_text(content)

    result = run(command)

    assert (result.exit_code, Path(file).read_text()) == (2, content)
    assert message in result.stderr


@pytest.mark.parametrize("output", ["in.xml", "new/../in.xml", "symbolic.xml", "hard.xml"])
@pytest.mark.parametrize("command", CONFLICTS)
def test_output_that_is_also_an_input_is_refused(command, output):
    Path("in.xml").touch()
    Path("symbolic.xml").symlink_to("in.xml")
    Path("hard.xml").hardlink_to("in.xml")

    assert_refused(command.format(input="in.xml", output=output), "in.xml", "is already used for")


@pytest.mark.parametrize(
    ("command", "file"),
    [
        (f"{SERVE} --scenario d/index.json --node-socket-dir d", "d/index.json"),
        (f"{SERVE} --state db --journal db-wal", "db-wal"),
        (f"{SERVE} --state db --scenario db-journal", "db-journal"),
        (
            "explore --scenario findings/CreateVolume-1-timeout/scenario.yaml true",
            "findings/CreateVolume-1-timeout/scenario.yaml",
        ),
        ("explore --findings . cat without-faults/output.txt", "without-faults/output.txt"),
    ],
)
def test_file_that_an_option_implies_is_not_overwritten(command, file):
    if command.startswith("explore"):  # It replaces only the directories that it has saved.
        Path(file).parent.mkdir(parents=True)
        Path(file).with_name(".sha256sums").touch()

    assert_refused(command, file, "is already used for")


@pytest.mark.parametrize(
    ("file", "content", "message"),
    [
        ("mine.yaml", SCENARIO, "a scenario"),
        ("mine.json", '{"about": "", "scenario": "mine"}', "a scenario"),
        ("mine", SCENARIO, "a scenario"),
        ("mine.xml", SCENARIO, "a scenario"),
        ("test.sh", "#!/bin/sh\n", "exists and is not"),
    ],
)
@pytest.mark.parametrize(
    "command",
    [
        "play --junit {} kep-6011-example",
        "explore --junit {} true",
        CONFORMANCE + " --junit {}",
        SERVE + " --journal {}",
    ],
)
def test_file_that_is_passed_by_mistake_is_not_overwritten(command, file, content, message):
    assert_refused(command.format(file), file, message, content)


@pytest.mark.parametrize(("file", "content"), [("r.xml", "stale"), ("r", "<old/>"), ("r", "")])
def test_earlier_report_is_replaced(file, content):
    Path(file).write_text(content)

    assert run(f"play --junit {file} kep-6011-example").exit_code == 0
    assert Path(file).read_text().startswith("<?xml")


def test_junit_report_can_go_to_standard_output():
    result = run("play --junit - kep-6011-example")

    assert "</testsuites>" in result.stdout
    assert result.stdout.endswith("0 failed\n")
