"""The files, headings and tests that the documentation refers to exist."""

from __future__ import annotations

import os
import re
from collections.abc import Iterator
from pathlib import Path

import pytest

from tests.docs.blocks import documents, prose_of, text_of
from tests.packaging.tree import files

LINK = re.compile(
    r"\[[^\]]*\]\((?P<target>[^)\s]+)\)|^\[[^\]]+\]: (?P<definition>\S+)", re.MULTILINE
)
CODE = re.compile(r"`([^`]+)`")
PATH = re.compile(r"[\w.-]+(/[\w.-]+)+(::\w+)?|[\w-]+\.(md|toml)")
NOT_IN_THE_TREE = (".venv", ".cache", "topology.")
"""Prefixes of code spans that look like paths but are not in the repository.

They are generated directories and topology keys.
"""


def _links(document: str) -> Iterator[tuple[str, str]]:
    """Yield the location and target of each relative link on a page."""
    prose = "\n".join(line for _, line in prose_of(document))
    for found in LINK.finditer(prose):
        target = found["target"] or found["definition"]
        if not re.match(r"[a-z]+:", target):
            line = prose[: found.end()].count("\n") + 1
            yield f"{document}:{line}", target


def _anchors(document: str) -> set[str]:
    """Return the anchors of a document's headings, as GitHub generates them."""
    headings = [line.lstrip("#").strip() for _, line in prose_of(document) if line.startswith("#")]
    return {re.sub(r"[^\w\- ]", "", heading.lower()).replace(" ", "-") for heading in headings}


def _paths(document: str) -> Iterator[tuple[str, str]]:
    """Yield the location and text of each inline code span that looks like a path."""
    for number, line in prose_of(document):
        for code in CODE.findall(line):
            if PATH.fullmatch(code) and not code.startswith(NOT_IN_THE_TREE):
                yield f"{document}:{number}", code


PROJECT_PATHS = {str(place) for path in files() for place in (path, *path.parents)}
"""The project's files and their parent directories. Git does not track empty directories."""


def _missing_link(document: str, target: str) -> bool:
    path, _, anchor = target.partition("#")
    linked = os.path.normpath(Path(document).parent / path) if path else document
    return linked not in PROJECT_PATHS or bool(anchor and anchor not in _anchors(linked))


def _missing_path(document: str, path: str) -> bool:
    """Return whether the file, or the test named after `::`, does not exist.

    Paths are relative to the project root, the mockdriver package or the page.
    """
    file, _, test = path.partition("::")
    candidates = file, f"mockdriver/{file}", str(Path(document).parent / file)
    found = [name for name in candidates if name in PROJECT_PATHS]
    return not found or bool(test and f"def {test}(" not in text_of(found[0]))


@pytest.mark.parametrize("document", documents())
def test_relative_links_point_to_existing_files_and_headings(document: str) -> None:
    missing = [
        f"{place}: {target}"
        for place, target in _links(document)
        if _missing_link(document, target)
    ]

    assert missing == []


@pytest.mark.parametrize("document", documents())
def test_referenced_files_and_tests_exist(document: str) -> None:
    missing = [f"{at}: {path}" for at, path in _paths(document) if _missing_path(document, path)]

    assert missing == []


@pytest.mark.parametrize(
    "target", ["nowhere.md", "architecture.md#no-heading", "../LICENSE/x", "#no-heading"]
)
def test_broken_link_is_detected(target: str) -> None:
    assert _missing_link("docs/reference/scenarios.md", target)


@pytest.mark.parametrize("path", ["driver/none.py", "tests/docs/blocks.py::test_none", "docs/none"])
def test_missing_path_is_detected(path: str) -> None:
    assert _missing_path("docs/README.md", path)


def test_links_and_paths_are_extracted() -> None:
    assert "LICENSE" in {target for _, target in _links("README.md")}
    assert "driver/rpcs.py" in {path for _, path in _paths("docs/project/architecture.md")}


def test_every_document_can_be_reached_from_the_readme() -> None:
    reached, new = set[str](), {"README.md"}
    while new:
        reached |= new
        targets = {
            os.path.normpath(Path(document).parent / target.partition("#")[0])
            for document in new
            for _, target in _links(document)
        }
        new = (targets & set(documents())) - reached

    assert set(documents()) - reached == set()
