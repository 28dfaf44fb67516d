"""Check the code blocks in the documentation. CONTRIBUTING.md describes the block types."""

from __future__ import annotations

import re
import shlex
from itertools import pairwise

import pytest
import yaml

from mockdriver.play import play
from mockdriver.story.load import load, loads
from mockdriver.validation.errors import ScenarioErrors
from tests.docs.blocks import (
    ROOT,
    RULE_EXAMPLES,
    Block,
    UnclosedFence,
    all_blocks,
    blocks_of,
    documents,
    parse,
    prose_of,
)
from tests.docs.transcripts import (
    PAUSES,
    Command,
    commands_of,
    matches,
    mismatches,
    programs_needed,
    session_of,
)

ATTRIBUTES = {
    "yaml": {"file", "invalid", "mismatches", "kubernetes", "untested", "tested-by", "from"},
    "console": {"server", "cluster", "flow"},
    "sh": {"tested-by", "untested", "from"},
    "python": {"file"},
    "go": {"from"},
    "mermaid": set(),
    "text": {"from"},
}
"""The allowed languages and their attributes. See CONTRIBUTING.md."""

TESTED_GO_DIRECTORIES = ("go/", "docs/fixtures/go/", "examples/sidecar/")

SCENARIOS = [
    block
    for block in all_blocks()
    if block.language == "yaml" and not block.attributes.keys() & {"kubernetes", "from"}
]
VALID = [block for block in SCENARIOS if "invalid" not in block.attributes]
INVALID = [block for block in SCENARIOS if "invalid" in block.attributes]
SHELL_BLOCKS = [block for block in all_blocks() if block.language == "sh"]
COMMANDS = [
    command
    for block in all_blocks()
    if block.language == "console"
    for command in commands_of(block)
]

SLOW_SESSIONS = (
    RULE_EXAMPLES,
    "docs/guides/finding-bugs.md",
    "docs/guides/test-a-python-orchestrator.md",
    "docs/reference/explore.md",
    "docs/reference/serve.md",
)
"""The pages that start the most processes."""


def _session_marks(name):
    marks = [pytest.mark.go] if programs_needed(session_of(name)) else []
    return [*marks, pytest.mark.extended] if name in SLOW_SESSIONS else marks


SESSIONS = [
    pytest.param(name, marks=_session_marks(name)) for name in documents() if session_of(name)
]


def _marked(attribute):
    return [block for block in all_blocks() if attribute in block.attributes]


def _padded_text(block: Block) -> str:
    """Prepend empty lines, so that errors show the line numbers of the page."""
    return "\n" * block.line + block.text


def test_every_code_block_has_a_known_language_and_attributes() -> None:
    unknown = [
        f"{block}: ```{block.language} {' '.join(block.attributes)}"
        for block in all_blocks()
        if block.language not in ATTRIBUTES
        or not block.attributes.keys() <= ATTRIBUTES[block.language]
    ]

    assert unknown == []


@pytest.mark.parametrize("block", VALID, ids=str)
def test_scenario_example_is_valid_and_has_the_documented_result(block: Block) -> None:
    scenario = loads(_padded_text(block), block.document)

    failures = [
        f"{block.document}:{result.step.line}: {mismatch}"
        for result in play(scenario)
        for mismatch in result.mismatches
    ]

    if "mismatches" in block.attributes:
        assert failures, f"{block}: is marked `mismatches`, but its story passed"
    else:
        assert not failures, "\n".join(failures)


@pytest.mark.parametrize("block", INVALID, ids=str)
def test_scenario_example_marked_invalid_is_rejected(block: Block) -> None:
    with pytest.raises(ScenarioErrors):
        loads(_padded_text(block), block.document)


@pytest.mark.parametrize(
    "block", [block for block in all_blocks() if block.language == "python"], ids=str
)
def test_python_example_is_run_by_a_command_on_its_page(block: Block) -> None:
    name = block.attributes["file"]
    session = " ".join(command.text for command in COMMANDS if command.document == block.document)
    others = [other.text for other in blocks_of(block.document) if other.language == "python"]

    assert name in session or any(f"import {name.removesuffix('.py')}\n" in text for text in others)


@pytest.mark.parametrize(
    "block", [block for block in all_blocks() if block.language == "go"], ids=str
)
def test_documented_go_example_comes_from_a_tested_directory(block: Block) -> None:
    assert block.attributes["from"].startswith(TESTED_GO_DIRECTORIES)


@pytest.mark.parametrize("block", _marked("from"), ids=str)
def test_quoted_block_is_an_excerpt_of_its_file(block: Block) -> None:
    assert block.text in (ROOT / block.attributes["from"]).read_text(encoding="utf-8")


@pytest.mark.parametrize("document", SESSIONS)
def test_commands_print_the_documented_output(document: str) -> None:
    failures = mismatches(session_of(document))

    assert not failures, "\n\n".join(failures)


def test_kubernetes_examples_are_valid_yaml():
    for block in _marked("kubernetes"):
        for parsed in yaml.safe_load_all(block.text):
            assert isinstance(parsed, dict | list), str(block)


def test_untested_examples_are_labelled_for_the_reader():
    for block in _marked("untested"):
        lines = [line for _, line in prose_of(block.document)]
        before = "\n".join(lines[: block.line]).rpartition("\n#")[2]
        after = "\n".join(lines[block.line :]).partition("\n#")[0]
        assert "untested" in (before + after).lower(), str(block)


def test_tested_by_attribute_of_a_code_block_names_an_existing_file():
    for block in _marked("tested-by"):
        assert (ROOT / block.attributes["tested-by"]).is_file(), str(block)


@pytest.mark.parametrize("block", SHELL_BLOCKS, ids=str)
def test_documented_shell_commands_are_make_targets_or_name_their_test(block):
    makefile = (ROOT / "Makefile").read_text(encoding="utf-8")
    for line in block.lines:
        if not line.startswith("make "):
            assert block.attributes, f"{block}: add tested-by=PATH or untested"
            continue
        for word in shlex.split(line, comments=True)[1:]:
            name, is_variable, value = word.partition("=")
            pattern = rf"\$\({name}\)" if is_variable else rf"^{name}:"
            assert re.search(pattern, makefile, re.MULTILINE), f"the Makefile has no {name}"
            if name == "SCENARIO" and "/" not in value:
                load(value)


def test_console_examples_have_no_test_scaffolding():
    scaffolding = re.compile(r"/dev/null|> ?\S+\.txt|\b(kill|sleep|until|sed)\b")

    # A reader also edits another project's manifest before applying it.
    commands = [command for command in COMMANDS if "| kubectl apply" not in command.text]
    # An action of `explore` may kill the orchestrator.
    commands = [command for command in commands if "--while-held" not in command.text]
    # A reader must wait too, and the comment says why.
    commands = [command for command in commands if not re.match(r"sleep \d+  # ", command.text)]

    assert [command for command in commands if scaffolding.search(command.text)] == []


def test_console_examples_wait_for_the_servers_that_they_start():
    # background.sh waits by itself, but a reader's shell does not.
    servers = ("mockdriver serve", "mockdriver agent")

    for command, following in pairwise(COMMANDS):
        if command.text.startswith(servers) and command.text.endswith(" &"):
            assert following.text.startswith((*servers, "mockdriver wait")), command


@pytest.mark.parametrize("start", PAUSES)
def test_pause_belongs_to_one_documented_command(start):
    assert len([command for command in COMMANDS if command.text.startswith(start)]) == 1


def test_pause_runs_after_a_command_with_a_here_document(monkeypatch):
    monkeypatch.setitem(PAUSES, "cat", "echo paused")

    assert mismatches([Command("CHANGELOG.md", 1, "cat <<END\nhello\nEND", "hello\npaused")]) == []


def test_unclosed_code_block_is_an_error() -> None:
    with pytest.raises(UnclosedFence, match=r"page\.md:2"):
        parse("text\n```yaml\nscenario: x\n", "page.md")


def test_indented_block_is_parsed_with_its_line_and_attributes() -> None:
    [block] = parse("- item\n\n  ```console server=x\n  $ a\n    b\n  ```\n", "page.md")

    assert str(block) == "page.md:3"
    assert (block.language, block.attributes) == ("console", {"server": "x"})
    assert block.text == "$ a\n  b\n"


def test_console_block_is_parsed_into_multiline_commands_and_output() -> None:
    block = Block("page.md", 10, "console", {}, ("$ for n in 1 2", "> do echo $n; done", "1", "2"))

    assert commands_of(block) == [
        Command("page.md", 11, "for n in 1 2\ndo echo $n; done", "1\n2"),
    ]


def test_console_commands_share_variables_files_and_the_exit_status() -> None:
    commands = [
        Command("CHANGELOG.md", 1, "name=x; echo hello >file", ""),
        Command("CHANGELOG.md", 2, "cat file; echo $name >&2; (exit 3)", "hello\nx"),
        Command("CHANGELOG.md", 3, "echo $?", "3"),
    ]

    assert mismatches(commands) == []


@pytest.mark.parametrize(
    ("documented", "expected"),
    [
        ("a 1\nb 2\nc 3", True),
        ("...\nc 3", True),
        ("a ...\n...\nb 2\n...", True),
        ("a ...\nc 3", False),
        ("...\nb 2", False),
        ("a .\n...", False),
    ],
)
def test_ellipsis_in_documented_output_matches_lines_or_part_of_a_line(documented, expected):
    assert matches(documented, "a 1\nb 2\nc 3") is expected


def test_ellipsis_in_documented_output_does_not_hide_a_failure():
    assert mismatches([Command("CHANGELOG.md", 1, "echo broken; false", "...")])


def test_output_mismatch_is_reported_with_its_line() -> None:
    commands = [Command("CHANGELOG.md", 7, "echo b", "a"), Command("CHANGELOG.md", 9, "false", "")]

    first, second = mismatches(commands)

    assert first.startswith("CHANGELOG.md:7: $ echo b")
    assert second.startswith("CHANGELOG.md:9: $ false")
