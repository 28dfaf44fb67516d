"""The reference tables in the documentation match the code."""

from __future__ import annotations

import re
import shlex
import subprocess
import sys
from collections.abc import Iterable

import click
import pytest

from mockdriver.cli import main
from mockdriver.cli.ctl import requests
from mockdriver.cli.ctl.session import DEADLINE_SECONDS, ENDPOINT_VARIABLES, Session
from mockdriver.client.rpc import TRANSITION_SECONDS
from mockdriver.control import status as control_status
from mockdriver.control.services import DESCRIPTORS
from mockdriver.driver.capabilities import ALL
from mockdriver.driver.rpcs import BY_NAME
from mockdriver.driver.status import CODES
from mockdriver.faults.error_details import detail_types
from mockdriver.faults.fault_model import FaultModel
from mockdriver.faults.targets import CLOUD_ERRORS, CLOUD_FIELDS
from mockdriver.journal.violations import Hazard, OptionalCheck, Rule
from mockdriver.metrics.metrics import METRICS
from mockdriver.state.server_state import PARTS
from mockdriver.story.control_verbs import FORMS, RPCS
from mockdriver.story.reader import VERBS
from mockdriver.story.schema import json_schema
from mockdriver.story.shorthands import EXTRA_ARGUMENTS
from mockdriver.testing import ServeOptions, start
from mockdriver.testing.driver import _DEPRECATED
from mockdriver.validation.status_codes import STATUS_CODES
from tests.docs.blocks import (
    ROOT,
    RULE_EXAMPLES,
    all_blocks,
    blocks_of,
    documents,
    parse,
    prose_of,
    text_of,
)
from tests.docs.tables import Row, codes_in, tables
from tests.docs.transcripts import commands_of
from tools.document_tables import with_updated_tables
from tools.reference_pages.__main__ import PAGES

ARCHITECTURE, SERVE = "docs/project/architecture.md", "docs/reference/serve.md"
CONTROL_API = "docs/reference/control-api.md"
CONTROL, CSI, FAULTS = "docs/reference/ctl.md", "docs/reference/csi.md", "docs/reference/faults.md"
FIXTURES, RULES, STORIES = (
    "docs/reference/fixtures.md",
    "docs/reference/rules.md",
    "docs/reference/stories.md",
)


def rows(document: str, heading: str) -> list[Row]:
    """Return the rows of the tables under one heading."""
    return [cells for above, cells in tables(document) if above == heading]


def names_under(document: str, *headings: str) -> list[str]:
    """Return the inline code spans in the first column of the tables under these headings."""
    return [
        name for above in headings for cells in rows(document, above) for name in codes_in(cells[0])
    ]


@pytest.mark.parametrize("document", documents())
def test_generated_tables_are_current(document: str) -> None:
    text = text_of(document)

    assert text == with_updated_tables(text), "run python -m tools.document_tables"


@pytest.mark.parametrize(
    "page",
    [pytest.param(page, marks=pytest.mark.go if page == "go-api.md" else ()) for page in PAGES],
)
def test_generated_page_is_current(page):
    # Render in a new process. click caches a command's help option when the command first runs, so
    # earlier tests in this process could change the output.
    command = [sys.executable, "-m", "tools.reference_pages", page]
    rendered = subprocess.check_output(command, cwd=ROOT, text=True)

    assert text_of(f"docs/reference/{page}") == rendered, "run python -m tools.reference_pages"


LISTS: dict[str, tuple[Iterable[str], Iterable[str]]] = {
    "capabilities": (
        [name for cells in rows(SERVE, "Capabilities") for name in codes_in(cells[1])],
        [capability.name for capability in ALL],
    ),
    "RPCs of the control API": (
        [
            name.split()[0]
            for cells in rows(CONTROL_API, "Services")[1:]
            for name in cells[1].split(", ")
        ],
        [rpc.name for service in DESCRIPTORS.values() for rpc in service.methods],
    ),
    "CO rules and warnings": (
        [line.removeprefix("### ") for _, line in prose_of(RULES) if line.startswith("### ")],
        [name.value for name in (*Rule, *Hazard, *OptionalCheck)],
    ),
    "parts of a reset": (names_under(CONTROL_API, "Reset and snapshots"), PARTS),
    "options of the fixtures": (
        names_under(FIXTURES, "Options"),
        ["scenario", *ServeOptions.__annotations__],
    ),
    "metrics": (
        names_under("docs/reference/metrics.md", "Metrics"),
        [metric.name for metric in METRICS],
    ),
    "variables of ctl's endpoint": (
        re.findall(r"`(\w+_ENDPOINT)`", text_of(CONTROL)),
        ENDPOINT_VARIABLES,
    ),
}


@pytest.mark.parametrize("subject", LISTS)
def test_documented_capabilities_rules_metrics_and_other_names_match_the_code(subject: str) -> None:
    documented, actual = LISTS[subject]

    assert sorted(documented) == sorted(actual)


@pytest.mark.parametrize("name", [name.value for name in (*Rule, *Hazard, *OptionalCheck)])
def test_rule_or_warning_has_a_heading_an_explanation_and_a_short_example(name: str) -> None:
    section, examples = (
        text_of(page).partition(f"\n### {name}\n\n")[2].partition("\n#")[0]
        for page in (RULES, RULE_EXAMPLES)
    )
    explanation = re.split(r"CSI lines? \d|```", section)[0]
    [example] = [block for block in parse(examples, RULE_EXAMPLES) if block.language == "console"]
    *steps, verify = commands_of(example)
    control_calls = tuple(
        f"call {rpc.name} " for service in DESCRIPTORS.values() for rpc in service.methods
    )

    assert explanation.strip()
    assert len([step for step in steps if not step.text.startswith(control_calls)]) <= 2
    assert re.findall(r"([a-z-]+): call [\d.]+", verify.output) == [name]


def test_documented_deadlines_of_ctl_match_the_code() -> None:
    text = " ".join(text_of(CONTROL).split())

    assert f"has a deadline of {DEADLINE_SECONDS:g} seconds" in text
    assert f"with `wait` gets {TRANSITION_SECONDS:g} seconds more" in text


def test_fault_keys_are_documented() -> None:
    prose = "\n".join(line for _, line in prose_of(FAULTS))
    keys = list(FaultModel.model_json_schema()["properties"])
    assert {*keys, *(kind.rpartition(".")[2] for kind in detail_types())} <= {*codes_in(prose)}


def test_each_verb_that_is_not_a_plain_control_rpc_is_explained() -> None:
    special = {*VERBS} - {*RPCS} | {*FORMS, *EXTRA_ARGUMENTS}

    assert special <= {*names_under(STORIES, "CO verbs", "Control API verbs")} <= {*VERBS}


def test_errors_are_documented_with_their_status_codes() -> None:
    documented = {
        error: cells[1]
        for document, heading in ((FAULTS, "Status codes of cloud errors"), (CONTROL_API, "Errors"))
        for cells in rows(document, heading)
        for error in codes_in(cells[0])
    }
    cloud_errors = json_schema()["$defs"]["Expect"]["properties"]["error"]["anyOf"][0]["enum"]
    codes = {kind.__name__: code.name for kind, code in CODES.items()}
    control = {
        kind.__name__: code.name for kind, code in control_status.CODES.items() if kind not in CODES
    }

    actual = {error: codes[error] for error in cloud_errors} | control
    assert {error: documented[error] for error in actual} == actual


@pytest.mark.parametrize("api", CLOUD_FIELDS)
def test_documented_cloud_api_fields_and_errors_match_the_code(api: str) -> None:
    [cells] = [cells for cells in rows(FAULTS, "Cloud API faults") if cells[0] == f"`{api}`"]

    assert codes_in(cells[1]) == list(CLOUD_FIELDS[api])
    assert codes_in(cells[2]) == list(CLOUD_ERRORS[api])


@pytest.mark.parametrize("line", re.findall(r"`call ([A-Z][^`]*)`", text_of(CONTROL)))
def test_documented_ctl_call_is_a_valid_request(line: str) -> None:
    name, *words = shlex.split(line)

    assert requests.read(Session("/nowhere.sock").rpc(name), words) is not None


def test_documented_serve_options_exist_and_have_environment_variables() -> None:
    options = {
        tuple(option.opts): option.envvar
        for name in ("serve", "wait")
        for option in (main.get_command(click.Context(main), name) or main).params
        if option.name != "remove_private_directory"  # No inherited variable may delete files.
    }
    text = text_of(SERVE) + text_of("docs/reference/persistence.md")
    named = {code.split()[0] for code in codes_in(text) if code.startswith("--")}

    assert named <= {name for names in options for name in names}
    for (option, *_), variables in options.items():
        assert f"MOCKDRIVER_{option[2:].replace('-', '_').upper()}" in (variables or ())


@pytest.mark.usefixtures("forked_drivers")
def test_python_reference_has_every_public_member_of_a_driver() -> None:
    usages = names_under("docs/reference/python-api.md", "Driver")
    documented = {re.split(r"\W", usage)[0] for usage in usages}

    with start() as driver:
        public = {name for name in dir(driver) if not name.startswith("_")}

    assert documented == public - {*_DEPRECATED}


@pytest.mark.parametrize("rpc", [rpc for _, rpc in BY_NAME])
def test_every_rpc_is_documented(rpc: str) -> None:
    assert re.search(rf"\b{rpc}\b", text_of(CSI))


@pytest.mark.usefixtures("forked_drivers")
def test_documented_driver_without_attach_has_consistent_capabilities() -> None:
    [block] = [block for block in blocks_of(CSI) if "scenario: no-attach" in block.lines]

    with start(block.text) as driver:
        assert "inconsistent" not in driver.log


def test_documented_status_codes_are_ones_the_driver_returns() -> None:
    named = {*codes_in(text_of(CSI))} & {*STATUS_CODES}

    assert named <= {code.name for code in CODES.values()}


def test_architecture_lists_every_package() -> None:
    packages = {path.parent.name for path in ROOT.glob("mockdriver/*/__init__.py")}

    assert {*names_under(ARCHITECTURE, "Packages")} == {*packages, "csi_spec", "kubelet_spec"}


def test_pages_have_no_stray_tabs_or_trailing_spaces() -> None:
    # Go and Makefiles need tabs.
    tabbed = "".join(
        block.text
        for block in all_blocks()
        if block.language == "go" or block.attributes.get("from", "").endswith("Makefile")
    ).splitlines()
    found = [
        f"{document}:{number}"
        for document in documents()
        for number, line in enumerate(text_of(document).splitlines(), start=1)
        if ("\t" in line and line not in tabbed) or line != line.rstrip()
    ]

    assert found == []
