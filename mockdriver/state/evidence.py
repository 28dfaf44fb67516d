"""Hands the evidence for verdicts from one server process to the next.

The evidence is the journal's summary and the record of which faults have fired. With `--state`, it
is stored in the state file, with the tables of the rule checks. A fixture names a directory for it,
in which it also finds the unfired faults of a server that has crashed.
`control/restart_gaps.py` decides which verdicts it leaves in doubt.
"""

from __future__ import annotations

import logging
import os
from collections.abc import Callable, Mapping
from contextlib import suppress
from dataclasses import replace
from functools import partial
from pathlib import Path
from typing import Any, get_args

from mockdriver.checks.tables import Row, Tables
from mockdriver.faults.targets import rpcs
from mockdriver.faults.usage import UsageRecord
from mockdriver.journal.summary import SummaryRecord
from mockdriver.state.record_json import deserialize, serialize
from mockdriver.state.server_state import ServerState
from mockdriver.state.state_file import Key

CALLS, FAULTS = "calls", "faults"
RECORD_TYPES = {CALLS: SummaryRecord, FAULTS: UsageRecord}
"""The type of each part of the evidence, by the name under which it is stored."""

TABLE_PREFIX = "rules/"
"""The start of the kind of a record that holds a row of the rule checks' tables."""

Write = Callable[[str, object], None]
"""Stores a record under a name. Raises OSError."""

_log = logging.getLogger("mockdriver")


def keep_evidence(
    state: ServerState, stored: Mapping[str, Any], write: Write, *, has_origins: bool
) -> None:
    """Take over the `stored` evidence, and `write` each later change. Call this before serving.

    `has_origins` is whether the leak check covers the calls of the previous process.
    """
    summary = stored.get(CALLS)
    if summary is None:
        # Without a summary, the previous process may have served anything.
        unknown = frozenset(rpcs() if state.journal.window_start else ())
        summary = SummaryRecord(unknown, lost_findings=unknown)
    if not has_origins:
        summary = replace(summary, lost_origins=summary.rpcs)

    def persist(name: str, record: object) -> None:
        # A failed write must not fail the call. The next write has the whole record again.
        try:
            write(name, record)
        except OSError as error:
            _log.warning("verdicts after a restart may miss some %s: %s", name, error)

    state.journal.resume(summary, partial(persist, CALLS))
    state.faults.keep_usage(stored.get(FAULTS), partial(persist, FAULTS))


def keep_evidence_in_directory(state: ServerState, directory: Path) -> None:
    """Keep the evidence of a server that has no state file, and so starts with a new cloud."""
    stored = {}
    for name, kind in RECORD_TYPES.items():
        with suppress(OSError, ValueError):
            stored[name] = deserialize(kind, (directory / name).read_text(encoding="utf-8"))
    if summary := stored.get(CALLS):
        discarded = (*summary.discarded, *summary.findings)
        stored[CALLS] = replace(summary, findings=(), discarded=discarded)
    keep_evidence(state, stored, partial(write_file, directory), has_origins=False)


def write_file(directory: Path, name: str, record: object) -> None:
    directory.mkdir(mode=0o700, exist_ok=True)
    # Emptying a file before a write would make ext4 flush it, which takes milliseconds. If the
    # process is killed during the write, the next one ignores the invalid file.
    with os.fdopen(os.open(directory / name, os.O_WRONLY | os.O_CREAT, 0o600), "wb") as file:
        file.write((serialize(record) or "").encode())
        file.truncate()


def store_rule_history(state: ServerState) -> None:
    """Call this before an out-of-band change to the cloud or the mounts.

    To save writes, the rule checks store no history that a restart can rebuild from the stored
    resources. After such a change, the resources no longer match the responses that the CO got.
    """
    state.checks.rules.store()


def read_rows(tables: Tables, records: Mapping[Key, str]) -> list[Row] | None:
    """Fill the tables from a state file, or return None if it has another version's tables."""
    rows = {}
    try:
        for (kind, key_text), text in records.items():
            if (name := kind.removeprefix(TABLE_PREFIX)) != kind:
                key_type, value_type = get_args(tables[name].__orig_class__)
                key = deserialize(key_type, str(key_text))
                rows[name, key] = deserialize(value_type, text) if text else None
    except (KeyError, TypeError, ValueError):
        return None
    for (name, key), value in rows.items():
        tables[name][key] = value
    return list(rows)


def row_record(tables: Tables, name: str, key: object) -> tuple[Key, str | None]:
    """Return the record that stores or deletes a row. A value of None is an empty record."""
    key_type, value_type = get_args(tables[name].__orig_class__)
    record = TABLE_PREFIX + name, str(serialize(key, key_type))
    try:
        return record, serialize(tables[name][key], value_type) or ""
    except KeyError:
        return record, None
