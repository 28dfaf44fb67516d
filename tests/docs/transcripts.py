"""Runs the commands in console blocks and compares their output with the documented output.

All console blocks of a page run in one shell, so variables, functions and files carry over. With
`server=SCENARIO`, the commands find a server at the default socket. That server really listens in a
temporary directory, to avoid a conflict with a running `make serve`. The socket path is substituted
in the commands, and substituted back in their output.

Pages show only what a person would type, so commands that end in `&` run through the shell
functions in `background.sh`. These wait until a background server is ready, and keep background
output out of the transcript. Where a person would wait before the next command, `PAUSES` does.
"""

from __future__ import annotations

import os
import re
import signal
import subprocess
import sys
import tempfile
from collections.abc import Sequence
from contextlib import nullcontext, suppress
from dataclasses import dataclass
from pathlib import Path

from mockdriver.endpoint import DEFAULT_ENDPOINT
from tests.docs.blocks import ROOT, Block, blocks_of
from tests.serving import environment, serving
from tools.go_programs import BINARIES, names, program

DEFAULT_SOCKET = DEFAULT_ENDPOINT.removeprefix("unix://")
PROMPT, CONTINUATION = "$ ", "> "
SESSION_TIMEOUT_SECONDS = 300  # only stops a command that hangs
ELLIPSIS = "..."
_END_OF_COMMAND = "--- end of command, status"
_BACKGROUND = Path(__file__).with_name("background.sh")
PAUSES = {
    # Longer than the update period, in which the traditional flow would recover.
    "kubectl delete csinode": "sleep 15",
    # Until a node without a fault has switched flows, and then long enough for a retry.
    "kubectl replace --force": (
        "until test -z \"$(kubectl get csinode i-a -o jsonpath='{.spec.driverRegistrations}')\"; "
        "do sleep 1; done; sleep 10"
    ),
}
"""Shell code to run after a command succeeds, by the start of that command."""

_MAX_CTL_INTERPRETERS = 3
"""A page with more `mockdriver ctl` commands than this runs them through `preloaded_ctl.py`."""

_NEVER_PRELOADED = ("README.md", "docs/quickstart.md")
"""A newcomer's first commands run exactly as they do for a user."""


@dataclass(frozen=True)
class Command:
    """One command of a console block, and the output that the document shows for it."""

    document: str
    line: int
    text: str
    output: str


class NotATranscript(ValueError):
    """A console block that does not begin with a command."""


def commands_of(block: Block) -> list[Command]:
    """Return the commands of a console block. Raises NotATranscript."""
    commands: list[tuple[int, list[str], list[str]]] = []
    for number, line in enumerate(block.lines, start=block.line + 1):
        if line.startswith(PROMPT):
            commands.append((number, [line.removeprefix(PROMPT)], []))
        elif not commands:
            raise NotATranscript(
                f"{block.document}:{number}: expected a line that begins with `$ `"
            )
        elif line.startswith(CONTINUATION) and not commands[-1][2]:
            commands[-1][1].append(line.removeprefix(CONTINUATION))
        else:
            commands[-1][2].append(line)
    return [
        Command(block.document, number, "\n".join(text), "\n".join(output))
        for number, text, output in commands
    ]


def programs_needed(commands: Sequence[Command]) -> list[str]:
    """Return the names of the Go programs that these commands run."""
    return [name for name in names() if any(name in command.text for command in commands)]


def matches(documented: str, output: str) -> bool:
    """Compare output with a page. `...` matches any lines, or any text within a line."""
    pattern = "".join(
        r"(?:.*\n)*?"
        if line.strip() == ELLIPSIS
        else ".*".join(map(re.escape, line.split(ELLIPSIS))) + r"\n"
        for line in documented.split("\n")
    )
    return re.fullmatch(pattern, f"{output}\n") is not None


def mismatches(commands: Sequence[Command], *, before: str = "") -> list[str]:
    """Run the commands, and describe each one whose output differs from the page.

    The shell runs the `before` script first.
    """
    found = []
    for command, (output, status) in zip(commands, run(commands, before=before), strict=True):
        where = f"{command.document}:{command.line}: $ {command.text}"
        if not matches(command.output, output):
            found.append(f"{where}\nthe document shows:\n{command.output}\nit prints:\n{output}")
        elif status != 0 and command.output in ("", ELLIPSIS):
            found.append(f"{where}\nfailed with status {status}, but shows no error:\n{output}")
    return found


def session_of(document: str) -> list[Command]:
    """Return a page's commands, except for those in blocks that require a Kubernetes cluster."""
    blocks = [block for block in blocks_of(document) if block.language == "console"]
    return [
        command
        for block in blocks
        if "cluster" not in block.attributes
        for command in commands_of(block)
    ]


def run(commands: Sequence[Command], *, before: str = "") -> list[tuple[str, int]]:
    """Run a page's commands in one shell, and return the output and exit status of each.

    The server and files that the page's blocks declare are set up first.
    """
    for name in programs_needed(commands):
        program(name)
    blocks = [
        block for name in {command.document for command in commands} for block in blocks_of(name)
    ]
    scenarios = {block.attributes["server"] for block in blocks if "server" in block.attributes}
    assert len(scenarios) <= 1, f"a page can have only one server: {scenarios}"
    # Sockets under pytest's tmp_path would exceed the length limit for Unix socket paths.
    with (
        tempfile.TemporaryDirectory(prefix="mockdriver-docs-") as name,
        serving("--scenario", *scenarios) if scenarios else nullcontext() as server,
    ):
        directory = Path(name)
        for samples in "tests", "docs":  # examples run the sample programs there
            (directory / samples).symlink_to(ROOT / samples)
        for block in blocks:
            if "file" in block.attributes:
                (directory / block.attributes["file"]).write_text(block.text, encoding="utf-8")
        socket = str(server.path) if server else DEFAULT_SOCKET
        if any(command.text.startswith("mockdriver serve") for command in commands):
            assert not server, "a page that starts its own servers cannot also use server="
            socket = str(directory / "default.sock")
        ctl_commands = sum(command.text.count("mockdriver ctl") for command in commands)
        if ctl_commands > _MAX_CTL_INTERPRETERS and commands[0].document not in _NEVER_PRELOADED:
            before += "\npreload_ctl"
        return _run(commands, directory, socket, before)


def _shell_text(command: Command, socket: str) -> str:
    """Return the shell code for a command. Background commands go through `background.sh`."""
    text = command.text.replace(DEFAULT_SOCKET, socket)
    for start, pause in PAUSES.items():
        if text.startswith(start):
            return f"{{\n{text}\n}} && {{ {pause}; }}"
    if not text.endswith(" &"):
        return text
    is_server = text.startswith(("mockdriver serve", "mockdriver agent"))
    return f"{'start_server' if is_server else 'start_job'} {text.removesuffix(' &')}"


def _run(
    commands: Sequence[Command], directory: Path, socket: str, before: str
) -> list[tuple[str, int]]:
    script = f"{_BACKGROUND.read_text()}\n{before}\n" + "".join(
        f"{{\n{_shell_text(command, socket)}\n}} 2>&1\n"
        # Restore $? for the next command.
        f"__status=$?; printf '\\n%s %s\\n' '{_END_OF_COMMAND}' $__status; (exit $__status)\n"
        for command in commands
    )
    transcript = directory / "transcript.log"
    with transcript.open("wb") as output:
        shell = subprocess.Popen(
            ["bash", "--noprofile", "--norc", "-c", script],
            cwd=directory,
            env=_environment(directory, socket),
            stdin=subprocess.DEVNULL,
            stdout=output,
            stderr=subprocess.STDOUT,
            start_new_session=True,
        )
        try:
            shell.wait(SESSION_TIMEOUT_SECONDS)
        finally:
            _kill_group(shell)
    printed = transcript.read_text(encoding="utf-8").replace(socket, DEFAULT_SOCKET)
    return _split_transcript(printed, len(commands))


def _split_transcript(printed: str, count: int) -> list[tuple[str, int]]:
    results, rest = [], printed
    for _ in range(count):
        output, mark, rest = rest.partition(f"\n{_END_OF_COMMAND} ")
        assert mark, f"the shell ended early, with this output: {output}"
        status, _, rest = rest.partition("\n")
        results.append((output.removesuffix("\n"), int(status)))
    return results


def _kill_group(shell: subprocess.Popen[bytes]) -> None:
    """Kill the shell's process group, which includes its background commands."""
    with suppress(ProcessLookupError):
        os.killpg(shell.pid, signal.SIGKILL)
    shell.wait()


def _environment(directory: Path, socket: str) -> dict[str, str]:
    path = [str(Path(sys.executable).parent), str(BINARIES), os.environ.get("PATH", os.defpath)]
    variables = {"HOME": str(directory), "LC_ALL": "C.UTF-8", "PATH": os.pathsep.join(path)}
    variables["TMPDIR"] = str(directory)  # csi-sanity creates its default mount directories there
    variables["PYTEST_ADDOPTS"] = (
        "-p no:hypothesispytest"  # loading this plugin takes longer than the examples
    )
    if socket != DEFAULT_SOCKET:  # commands that name no endpoint find the server too
        variables["MOCKDRIVER_ENDPOINT"] = socket
    return environment(variables)
