"""Runs the commands of docs/deploy.md on a cluster, as a reader would."""

import shlex
from collections.abc import Sequence

from tests.docs.blocks import ROOT, Block, blocks_of
from tests.docs.transcripts import commands_of, mismatches

_BLOCKS = blocks_of("docs/deploy.md")
_STEPS = [block for block in _BLOCKS if "cluster" in block.attributes]

WITH_SIDECAR, WITH_OWN_ATTACHER, TRADITIONAL, _SCENARIO_LINES, _NO_ATTACH_LINES = (
    block.text for block in _BLOCKS if "kubernetes" in block.attributes
)
"""The three versions of the reader's kustomization.yaml, and the lines that later steps add."""

(EDIT_SCENARIO,) = (block for block in _STEPS if "count}=12" in block.text)
(NO_ATTACH,) = (block for block in _STEPS if "attach_on_stage" in block.text)
(USE_VOLUME,) = (block for block in _STEPS if "kubectl exec demo" in block.text)
_ADDED_LINES = {
    EDIT_SCENARIO.text: _SCENARIO_LINES,
    NO_ATTACH.text: _SCENARIO_LINES + _NO_ATTACH_LINES,
}

TEST_GUIDE = blocks_of("docs/guides/test-a-deployed-driver.md")


def steps(flow: str, page: Sequence[Block] = _BLOCKS) -> list[Block]:
    """Return a guide's commands for the flow `kep-6011` or `traditional`."""
    blocks = [block for block in page if "cluster" in block.attributes]
    return [block for block in blocks if block.attributes.get("flow", flow) == flow]


def follow(blocks: Sequence[Block], setup: Sequence[str], kustomization: str = "") -> None:
    """Run each block in a new shell, and stop at the first one whose output differs.

    Each shell first runs the commands in `setup`, and defines the guide's `ctl` and `NODE`.
    """
    definitions = [
        f"{{ {command.text}; }} 2>/dev/null"
        for block in _STEPS
        for command in commands_of(block)
        if command.text.startswith(("ctl()", "NODE="))
    ]
    for block in blocks:
        text = kustomization + _ADDED_LINES.get(block.text, "")
        files = [
            f"ln -s {shlex.quote(str(ROOT / 'deploy'))} .",
            f"echo {shlex.quote(text)} >kustomization.yaml",
        ]
        before = "\n".join([*setup, *files, *definitions])
        differences = mismatches(commands_of(block), before=before)
        assert not differences, "\n\n".join(differences)
