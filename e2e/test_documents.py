"""Check the `make cluster` examples in the docs, and the instructions that it prints."""

from __future__ import annotations

import re
import signal
import subprocess
from pathlib import Path

import pytest

from cluster.local_cluster import FIRST_POD
from e2e.running import Starter, cluster_command, needs_containers
from tests.docs.blocks import all_blocks
from tests.docs.transcripts import commands_of, mismatches
from tools.go_programs import program

# e2e/released/test_guide.py runs the blocks with `cluster=empty`.
CLUSTER_BLOCKS = [
    block for block in all_blocks() if block.attributes.get("cluster") not in (None, "empty")
]
DOCUMENTS = sorted({block.document for block in CLUSTER_BLOCKS})


@pytest.mark.parametrize("document", DOCUMENTS)
def test_documented_cluster_commands_print_the_documented_output(
    start: Starter, document: str
) -> None:
    blocks = [block for block in CLUSTER_BLOCKS if block.document == document]
    (scenario,) = {block.attributes["cluster"] for block in blocks}
    run = start(cluster_command(scenario))
    run.wait_for_output("Ctrl-C here")

    differences = mismatches(
        [command for block in blocks for command in commands_of(block)],
        before="\n".join(re.findall(r"^export .*", run.output(), re.MULTILINE)),
    )

    assert not differences, "\n\n".join(differences)
    assert run.stop(signal.SIGINT) == 0


def test_instructions_printed_by_make_cluster_work_when_pasted(
    start: Starter, tmp_path: Path
) -> None:
    run = start(cluster_command("three-zones"))
    run.wait_for_output("Ctrl-C here")
    program("grpcurl")
    _, _, rest = run.output().partition("Try in another terminal:\n")
    to_paste, _, _ = rest.partition("Ctrl-C here")

    shell = subprocess.run(
        ["bash", "-c", f"set -e\n{to_paste}"],
        cwd=tmp_path,
        stdout=subprocess.PIPE,
        stderr=subprocess.STDOUT,
        text=True,
        check=False,
    )

    assert shell.returncode == 0, shell.stdout
    assert "pod/first condition met" in shell.stdout
    assert re.search(r"i-a +9", shell.stdout)
    assert '"volumeId": "vol-shared"' in shell.stdout
    assert "by-hand" in shell.stdout
    assert "UNAVAILABLE" in shell.stdout


@pytest.mark.parametrize("options", [("--hollow",), pytest.param((), marks=needs_containers)])
def test_killed_driver_restarts_and_serves_a_new_pod(
    start: Starter, options: tuple[str, ...]
) -> None:
    run = start(cluster_command("three-zones", *options))
    run.wait_for_output("Ctrl-C here")

    run.kill_driver()
    shell = run.run_script(
        f"kubectl apply -f - <<'END'\n{FIRST_POD}END\n"
        "kubectl wait pod/first --timeout=4m --for=condition=Ready"
    )

    assert shell.returncode == 0, shell.stdout
    assert run.stop(signal.SIGINT) == 0


def test_cluster_examples_are_found_in_the_pages_that_have_them() -> None:
    assert DOCUMENTS == ["docs/troubleshooting.md"]
