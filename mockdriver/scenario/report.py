"""Collects the errors and warnings of one scenario file, and finds their positions."""

from __future__ import annotations

from collections.abc import Callable, Iterable, Iterator
from contextlib import contextmanager
from itertools import chain, islice
from typing import TypeVar

from mockdriver.faults.node_references import NodeReference, unknown_name_severity
from mockdriver.faults.pattern import Pattern
from mockdriver.message_text import printable
from mockdriver.scenario.document.reader import Document, read_document
from mockdriver.validation.errors import (
    MAX_ERRORS,
    NOTICE,
    WARNING,
    Diagnostic,
    InvalidInput,
    Message,
    Path,
    Problem,
    ScenarioErrors,
    Severity,
    UnknownName,
    format_path,
    unknown_name_error,
)
from mockdriver.validation.models import Model, validate

_Model = TypeVar("_Model", bound=Model)

_MAX_NODE_COMPARISONS = 10_000_000
"""The limit on node patterns times nodes. Further patterns are not checked for warnings."""


class Report:
    """A parsed file with its errors and warnings.

    `nodes` holds the known node IDs, and `node_references` the places where the file names a node.
    They are compared only at the end, because a fault may name a node that the story adds later.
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
        self._messages: dict[Severity, dict[Problem, None]] = {WARNING: {}, NOTICE: {}}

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

    def warn(self, path: Path, text: str | UnknownName, severity: Severity = WARNING) -> None:
        if len(self._messages[severity]) < MAX_ERRORS:
            self._messages[severity][path, text] = None

    def add_messages(self, path: Path, messages: Iterable[Message]) -> None:
        """Add messages about the keys of the mapping at `path`."""
        for key, text, severity in messages:
            self.warn((*path, key) if key else path, text, severity)

    def notices(self) -> tuple[Diagnostic, ...]:
        return self._diagnostics(NOTICE)

    def warnings(self) -> tuple[Diagnostic, ...]:
        return self._diagnostics(WARNING)

    def _diagnostics(self, severity: Severity) -> tuple[Diagnostic, ...]:
        unknown = islice(self._unknown_nodes(severity), MAX_ERRORS)
        pitfalls = {
            format_path(path): Diagnostic(self.file, position, format_path(path), message.text)
            for path, position, message in self.document.warnings
            if message.severity is severity
        }
        others = (self.located(*problem) for problem in chain(self._messages[severity], unknown))
        # If YAML may have misread a value, report only that. It is the likely cause of any other
        # message about the same value.
        return (*pitfalls.values(), *(item for item in others if item.path not in pitfalls))

    def _unknown_nodes(self, severity: Severity) -> Iterator[Problem]:
        """Yield a message for each reference that matches no node. A pattern is checked once."""
        paths: dict[str, list[Path]] = {}
        for path, pattern in dict.fromkeys(self.node_references):
            if pattern not in self.nodes and unknown_name_severity(path) is severity:
                paths.setdefault(pattern, []).append(path)
        for pattern in islice(paths, _MAX_NODE_COMPARISONS // max(1, len(self.nodes))):
            if not self.may_join(pattern) and not any(map(Pattern(pattern).matches, self.nodes)):
                problem = unknown_name_error("node", pattern, self.nodes)
                yield from ((path, problem) for path in paths[pattern])

    def located(self, path: Path, text: str | UnknownName) -> Diagnostic:
        written, position = self.document.locate(path)
        return Diagnostic(self.file, position, format_path(written), text)
