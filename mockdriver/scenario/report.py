"""Collects the errors and warnings of one scenario file, and finds their positions."""

from __future__ import annotations

from collections.abc import Callable, Iterable, Iterator
from contextlib import contextmanager
from itertools import chain, islice
from typing import TypeVar

from mockdriver.faults.node_references import NodeReference, unknown_nodes
from mockdriver.message_text import printable
from mockdriver.scenario.document.reader import Document, read_document
from mockdriver.validation.errors import (
    MAX_ERRORS,
    Diagnostic,
    InvalidInput,
    Notice,
    Path,
    Problem,
    ScenarioErrors,
    UnknownName,
    format_path,
)
from mockdriver.validation.models import Model, validate

_Model = TypeVar("_Model", bound=Model)

_MAX_NODE_COMPARISONS = 10_000_000
"""The limit on node patterns times nodes. Further patterns are not checked for warnings."""


class Report:
    """A parsed file with its errors and warnings.

    `nodes` holds the known node IDs, and `node_references` the places where the file names a node.
    They are compared only in `warnings`, because a fault may name a node that the story adds later.
    `may_join` tells whether an ID or pattern can name a node that joins at its first call.
    """

    def __init__(self, text: str, file: str, document: Document | None = None) -> None:
        """Parse `text`, unless `document` is given. Raises ScenarioErrors for a syntax error."""
        self.text = text
        self.file = printable(file)
        self.document = read_document(text, file) if document is None else document
        self.errors: list[Diagnostic] = []
        self.nodes: dict[str, None] = {}
        self.may_join: Callable[[str], bool] = lambda _: False
        self.join_hint = ""
        self.node_references: list[NodeReference] = []
        self._warnings: dict[tuple[Path, str], None] = {}
        self._notices: dict[tuple[Path, str], None] = {}

    def add(self, path: Path, text: str | UnknownName) -> None:
        """Add an error. Raises ScenarioErrors once there are MAX_ERRORS of them."""
        self.errors.append(self.located(path, text))
        if len(self.errors) >= MAX_ERRORS:
            raise ScenarioErrors(self.errors)

    def add_all(self, path: Path, problems: Iterable[Problem]) -> None:
        for subpath, text in problems:
            self.add((*path, *subpath), text)

    @contextmanager
    def catching(self, path: Path) -> Iterator[None]:
        """Catch InvalidInput and add its problems as errors, with paths relative to `path`."""
        try:
            yield
        except InvalidInput as invalid:
            self.add_all(path, invalid.problems)

    def validate(self, model: type[_Model], data: object, path: Path) -> _Model | None:
        """Validate the data at `path`. Add its errors and return None if it is invalid."""
        try:
            return validate(model, {} if data is None else data)
        except InvalidInput as invalid:
            self.add_all(path, invalid.problems)
            return None

    def warn(self, path: Path, text: str) -> None:
        """Add a warning, or a notice if the text is a Notice."""
        messages = self._notices if isinstance(text, Notice) else self._warnings
        if len(messages) < MAX_ERRORS:
            messages[path, text] = None

    def notices(self) -> tuple[Diagnostic, ...]:
        return tuple(self.located(path, text) for path, text in self._notices)

    def warnings(self) -> tuple[Diagnostic, ...]:
        unknown = islice(self._unknown_nodes(), MAX_ERRORS)
        pitfalls = {
            format_path(path): Diagnostic(self.file, position, format_path(path), text)
            for path, position, text in self.document.warnings
        }
        others = (self.located(*problem) for problem in chain(self._warnings, unknown))
        # If YAML may have misread a value, report only that. It is the likely cause of any other
        # warning about the same value.
        return (*pitfalls.values(), *(item for item in others if item.path not in pitfalls))

    def _unknown_nodes(self) -> Iterator[Problem]:
        """Yield a warning for each reference that matches no node. A pattern is checked once."""
        patterns = {text: None for _, text in self.node_references if text not in self.nodes}
        checked = islice(patterns, _MAX_NODE_COMPARISONS // max(1, len(self.nodes)))
        references = (((text,), text) for text in checked if not self.may_join(text))
        problems = unknown_nodes(references, self.nodes)
        unknown = {text: problem for (text,), problem in islice(problems, MAX_ERRORS)}
        for path, text in dict.fromkeys(self.node_references):
            if text in unknown:
                yield path, unknown[text]

    def located(self, path: Path, text: str | UnknownName) -> Diagnostic:
        written, position = self.document.locate(path)
        return Diagnostic(self.file, position, format_path(written), text)
