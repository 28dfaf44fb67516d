"""`python -m tests.docs.rewrite docs/quickstart.md` updates the command output shown on a page."""

from __future__ import annotations

import sys

from tests.docs.blocks import ROOT
from tests.docs.transcripts import matches, run, session_of


def main(document: str) -> None:
    """Run the page's commands, and replace the documented output with the actual output."""
    lines = (ROOT / document).read_text(encoding="utf-8").split("\n")
    commands = session_of(document)
    for command, (output, _) in reversed([*zip(commands, run(commands), strict=True)]):
        if not matches(command.output, output):
            start = command.line + command.text.count("\n")
            shown = len(command.output.splitlines())
            lines[start : start + shown] = output.splitlines()
    (ROOT / document).write_text("\n".join(lines), encoding="utf-8")


if __name__ == "__main__":
    for name in sys.argv[1:]:
        main(name)
