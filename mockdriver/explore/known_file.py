"""Reads and updates a file of known findings, which is a YAML list of `Entry`.

People edit this file, so an update changes only the lines of the entries that it adds or removes.
A round-trip YAML library would reformat the rest, and drop the comments after a removed entry.
"""

from __future__ import annotations

import fcntl
import os
import re
import shutil
import sys
import textwrap
from collections.abc import Iterator, Sequence
from contextlib import contextmanager, suppress
from itertools import takewhile
from pathlib import Path
from typing import Any, NamedTuple

import yaml
from pydantic import ValidationError

from mockdriver.explore.known_findings import Entry, KnownFindings, Observation
from mockdriver.message_text import quoted
from mockdriver.mounts.file_descriptors import closing
from mockdriver.scenario.document.source import position_at, read_text
from mockdriver.validation.errors import ScenarioErrors, fatal_error, not_allowed, unknown_name

_HEADER = """\
# Known findings of `mockdriver explore`. With --known, only other findings fail.
# Add a `reason` to an entry, or `intermittent: true` if it does not occur in every run.
"""

_CONFLICT_MARKER = re.compile(r"^(<{7}|={7}|>{7})", re.MULTILINE)
_DOCUMENT_END = re.compile(r"^(?=\.\.\.\s)|\Z", re.MULTILINE)

_EXPECTED = {
    "bool_parsing": "true or false",
    "bool_type": "true or false",
    "string_type": "a string",
    "tuple_type": "a string or a list of strings",
    "too_short": "at least one item",
}


class Changes(NamedTuple):
    """The numbers of faults that were added to the file and removed from it."""

    added: int
    removed: int


class _Item(NamedTuple):
    entry: Entry
    lines: range
    """The indexes of the entry's lines in the file. Empty if it ends with an alias."""


def read(path: Path) -> list[Entry]:
    """Return the entries. Raises ScenarioErrors, with the position of the first error."""
    return [item.entry for item in _parse(_text(path), path)]


def update(path: Path, workload: str, observations: Sequence[Observation]) -> Changes:
    """Add the new findings, and remove those that no longer occur, unless someone annotated them.

    Other explorations may be updating the same file. Raises ScenarioErrors or OSError.
    """
    path = Path(os.path.realpath(path))
    with _locked(path.parent):
        text = _text(path) if path.exists() else ""
        lines, items = text.splitlines(keepends=True), _parse(text, path)
        known = KnownFindings([item.entry for item in items], workload)
        stale_faults = _stale_faults(known, observations)
        kept, remainders, removed = [], [], 0
        for item in items:
            gone = stale_faults.get(id(item.entry))
            if not gone or _is_annotated(item, lines):
                kept.append(item)
                continue
            removed += len(gone)
            faults = [name for name in item.entry.faults if name not in gone]
            if faults:
                remainders.append(item.entry.model_copy(update={"faults": tuple(faults)}))
        entries = [*(item.entry for item in kept), *remainders]
        added = KnownFindings(entries, workload).missing_entries(observations)
        if added or removed or not path.exists():
            _replace(path, _edited(lines or [_HEADER], items, kept, [*remainders, *added], path))
    return Changes(sum(len(entry.faults) for entry in added), removed)


def _stale_faults(known: KnownFindings, runs: Sequence[Observation]) -> dict[int, set[str]]:
    """Return the faults to remove from each entry, by its `id`, because two entries can be equal.

    The problems that still occur under these faults then get new entries.
    """
    faults: dict[int, set[str]] = {}
    for item in (*known.outdated(runs), *known.too_broad(runs), *known.moved(runs)):
        faults.setdefault(id(item.entry), set()).add(item.fault)
    return faults


def _is_annotated(item: _Item, lines: Sequence[str]) -> bool:
    """Return whether someone gave an entry a reason, a wildcard, an anchor or a comment."""
    start = item.lines.start
    above = lines[start - 1].strip() if start else ""
    has_heading = above.startswith("#") and above not in _HEADER.splitlines()
    is_plain = bool(item.lines) and not any(re.search("[#&*]", lines[n]) for n in item.lines)
    return has_heading or not is_plain or bool(item.entry.reason) or item.entry.has_wildcard


def _edited(
    lines: Sequence[str],
    items: Sequence[_Item],
    kept: Sequence[_Item],
    added: Sequence[Entry],
    path: Path,
) -> str:
    """Return the text without the items that are not kept, and with more entries at its end.

    Raises ScenarioErrors if that would lose a comment or change an entry.
    """
    newline = "\r\n" if lines[0].endswith("\r\n") else "\n"
    dropped = {index for item in set(items) - set(kept) for index in item.lines}
    dropped |= {index - 1 for index in dropped if not lines[index - 1].strip()}
    text = "".join(line for index, line in enumerate(lines) if index not in dropped)
    body, ending = _DOCUMENT_END.split(text if text.endswith("\n") else text + newline, maxsplit=1)
    first_line = lines[items[0].lines.start] if items else ""
    indent = " " * (len(first_line) - len(first_line.lstrip(" ")))
    appended = body + textwrap.indent(_dump(added), indent).replace("\n", newline) + ending
    # Nothing can be appended to a list in flow style, as in JSON.
    entries = [*(item.entry for item in kept), *added]
    heading = takewhile(lambda line: line.lstrip()[:1] in ("", "#"), lines)
    rewritten = "".join(heading) + _dump(entries).replace("\n", newline)
    number_signs = "".join([*lines, _dump(added)]).count("#")
    for result in (appended, rewritten):
        with suppress(ScenarioErrors):
            written = [_trimmed(item.entry) for item in _parse(result, path)]
            if written == list(map(_trimmed, entries)) and result.count("#") == number_signs:
                return result.lstrip("\r\n")
    problem = 'cannot be updated without losing its comments; start each entry with "- faults:"'
    raise fatal_error(str(path), problem)


def _trimmed(entry: Entry) -> Entry:
    """Drop the line breaks that a reason in block style gains when an entry follows it."""
    return entry.model_copy(update={"reason": entry.reason.rstrip()})


def _dump(entries: Sequence[Entry]) -> str:
    documents = ([entry.model_dump(mode="json", exclude_defaults=True)] for entry in entries)
    return "".join(
        "\n" + yaml.safe_dump(document, sort_keys=False, allow_unicode=True, width=sys.maxsize)
        for document in documents
    )


def _replace(path: Path, text: str) -> None:
    """Write the file atomically, so that no reader sees a part of it."""
    temporary = path.with_name(f".{path.name}.{os.getpid()}")
    try:
        temporary.write_bytes(text.encode())
        if path.exists():
            shutil.copymode(path, temporary)
        temporary.replace(path)
    finally:
        temporary.unlink(missing_ok=True)


@contextmanager
def _locked(directory: Path) -> Iterator[None]:
    """Lock the directory. A lock on the file would be lost when the file is replaced."""
    directory.mkdir(parents=True, exist_ok=True)
    with closing(os.open(directory, os.O_RDONLY)) as descriptor:
        fcntl.flock(descriptor, fcntl.LOCK_EX)
        yield


def _text(path: Path) -> str:
    return read_text(str(path), str(path))


def _parse(text: str, path: Path) -> list[_Item]:
    if marker := _CONFLICT_MARKER.search(text):
        problem = "unresolved merge conflict; keep the entries of both sides, except duplicates"
        raise fatal_error(str(path), problem, position_at(text, marker.start()))
    # Scenario files have a stricter reader, which would reject the punctuation of a pasted reason.
    try:
        root = yaml.compose(text, yaml.BaseLoader)
        if root is None or root.value == "":
            return []
        if not isinstance(root, yaml.SequenceNode):
            raise _error(path, root, "expected a list of known findings")
        return [
            _Item(_entry(node, index, path), range(node.start_mark.line, _last_line(node) + 1))
            for index, node in enumerate(root.value)
        ]
    except yaml.MarkedYAMLError as error:
        mark = error.problem_mark
        position = (mark.line + 1, mark.column + 1) if mark else (1, 1)
        hint = "; quote a value that starts with *" if "alias" in str(error) else ""
        raise fatal_error(str(path), f"invalid YAML: {error.problem}{hint}", position) from None
    except yaml.YAMLError as error:
        raise fatal_error(str(path), f"invalid YAML: {str(error).splitlines()[0]}") from None
    except RecursionError:
        raise fatal_error(str(path), "the YAML is nested too deeply") from None


def _entry(node: yaml.Node, index: int, path: Path) -> Entry:
    if not isinstance(node, yaml.MappingNode):
        raise _error(path, node, "expected a mapping with faults and problems", index)
    values: dict[str, yaml.Node] = {}
    for key_node, value in node.value:
        key = key_node.value.lower() if isinstance(key_node, yaml.ScalarNode) else ""
        key = f"{key}s" if key in ("fault", "problem") else key
        if key not in Entry.model_fields:
            raise _error(path, key_node, unknown_name("key", key, Entry.model_fields), index)
        if key in values:
            raise _error(path, key_node, f"duplicate key {quoted(key)}", index)
        values[key] = value
    data: dict[str, Any] = {
        key: yaml.BaseLoader("").construct_document(value) for key, value in values.items()
    }
    try:
        return Entry.model_validate({key: value for key, value in data.items() if value != ""})
    except ValidationError as invalid:
        error = invalid.errors()[0]
        if error["type"] in _EXPECTED:
            problem = not_allowed(error["input"], _EXPECTED[error["type"]])
        else:
            problem = error["msg"].removeprefix("Value error, ").replace("Field", "this key is")
        where = values.get(str(error["loc"][0]), node)
        raise _error(path, where, problem, index, *error["loc"]) from None


def _last_line(node: yaml.Node) -> int:
    """Return the index of a node's last line. A block's end mark is at whatever follows it."""
    if isinstance(node, yaml.CollectionNode) and not node.flow_style:
        last = node.value[-1]
        return _last_line(last[1] if isinstance(node, yaml.MappingNode) else last)
    return int(node.end_mark.line - (node.end_mark.column == 0))


def _error(path: Path, node: yaml.Node, problem: str, *keys: str | int) -> ScenarioErrors:
    position = (node.start_mark.line + 1, node.start_mark.column + 1)
    return fatal_error(str(path), problem, position, keys)
