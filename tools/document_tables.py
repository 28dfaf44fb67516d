"""Regenerate the documentation's tables that are derived from the code.

`python -m tools.document_tables` rewrites the table below each `<!-- keys of MODEL -->` marker,
where MODEL is a scenario model, and below each marker that `_LISTS` names, such as `<!-- RPCs -->`.
It changes nothing else.
"""

from __future__ import annotations

import json
import re
from collections import defaultdict
from collections.abc import Iterable
from pathlib import Path
from typing import Any

from e2e.explore.families.errors import GENERAL_KINDS, general_kinds
from e2e.explore.gate.components import COMPONENTS
from e2e.explore.workloads.catalog import WORKLOADS
from e2e.explore.workloads.definition import ALL_FAULTS
from mockdriver import durations
from mockdriver.control.services import DESCRIPTORS
from mockdriver.driver.rpcs import RPCS
from mockdriver.story.schema import json_schema
from mockdriver.validation.quantities import QUANTITY_PATTERN
from mockdriver.validation.status_codes import STATUS_CODES

ROOT = Path(__file__).resolve().parent.parent
SCHEMA = json_schema()

_BACKGROUND_KEYS = ("wait", "as")
_UNBOUNDED = 2**40
_PATTERNS = {durations.PATTERN: "duration", QUANTITY_PATTERN: "quantity"}
_TYPE_NAMES = {
    "integer": "integer",
    "number": "number",
    "boolean": "boolean",
    "string": "string",
    "array": "list",
}


def with_updated_tables(text: str) -> str:
    """Return a document with its generated tables updated."""

    def render_table(match: re.Match[str]) -> str:
        rows = _keys(match[2]) if match[2] else _LISTS[match[1]]()
        lines = "".join(f"| {' | '.join(cells)} |\n" for cells in rows)
        head, rest = lines.split("\n", 1)
        rule = "|" + "---|" * (head.count(" | ") + 1)
        return f"<!-- {match[1]} -->\n\n{head}\n{rule}\n{rest}\n"

    table = rf"<!-- ({'|'.join(_LISTS)}|keys of (\w+)) -->\n\n(?:\|.*\n)*\n*"
    return re.sub(table, render_table, text)


def _code_list(names: Iterable[str]) -> str:
    return ", ".join(f"`{name}`" for name in names)


def _rpcs() -> Iterable[tuple[str, ...]]:
    """Yield a header row, and a row for each capability with the RPCs that need it."""
    by_capability: dict[str, list[str]] = {}
    for rpc in RPCS:
        fields = _code_list(rpc.required)
        entries = by_capability.setdefault(f"`{rpc.needs}`" if rpc.needs else "None", [])
        entries.append(f"{rpc.name} ({fields})" if fields else rpc.name)
    yield "Capability", "RPCs and their required fields"
    for capability, entries in by_capability.items():
        yield capability, ", ".join(entries)


def _control_rpcs() -> Iterable[tuple[str, ...]]:
    """Yield a header row, and a row for each service of the control API."""
    yield "Service", "RPCs"
    for name, service in DESCRIPTORS.items():
        rpcs = (
            f"{rpc.name} (stream)" if rpc.server_streaming else rpc.name for rpc in service.methods
        )
        yield f"[`{name}`](../../{service.file.name})", ", ".join(rpcs)


def _component_faults() -> Iterable[tuple[str, ...]]:
    """Yield a header row, and the workloads that each --component runs with each kind of fault."""
    components = {each.programs[0]: each for each in COMPONENTS.values()}
    workloads: dict[tuple[str, str], list[str]] = defaultdict(list)
    for sidecar, component in components.items():
        for name in component.workload_names():
            workload = component.adapt(WORKLOADS[name])
            for faults in (*workload.gates[sidecar], *general_kinds(workload)):
                workloads[sidecar, faults].append(name)
    yield "Faults", *components
    for faults in (*ALL_FAULTS, *GENERAL_KINDS):
        cells = (
            "All"
            if workloads[sidecar, faults] == each.workload_names()
            else _code_list(workloads[sidecar, faults])
            for sidecar, each in components.items()
        )
        yield f"`{faults}`", *cells


_LISTS = {"RPCs": _rpcs, "control RPCs": _control_rpcs, "component faults": _component_faults}
"""The function that yields the rows of each table, by the text of its marker."""


def _keys(model: str) -> Iterable[tuple[str, ...]]:
    """Yield a header row, and a row for each key of a scenario model.

    Status codes, `wait` and `as` get no row, because the documentation explains them separately.
    """
    definition = SCHEMA if model == "Scenario" else SCHEMA["$defs"][model]
    yield "Key", "Value", "Description"
    for key, schema in definition["properties"].items():
        if key in (*STATUS_CODES, *_BACKGROUND_KEYS):
            continue
        value = _describe_type(schema)
        if key in definition.get("required", ()):
            value += ", *required*"
        elif isinstance(default := schema.get("default", ""), bool | int | float) or default:
            formatted = (
                default if isinstance(default, str) else json.dumps(default).removesuffix(".0")
            )
            value += f", default `{formatted}`"
        description = re.sub(
            r"(`[^`]*`)|<", lambda match: match[1] or "&lt;", schema.get("description", "")
        )
        yield f"`{key}`", value, " ".join(description.split()).rstrip(".")


def _describe_type(schema: dict[str, Any]) -> str:
    """Return a short description of the values that a JSON schema allows."""
    if name := _PATTERNS.get(schema.get("pattern", "")):
        return name
    if "$ref" in schema:
        return _describe_type(SCHEMA["$defs"][schema["$ref"].rpartition("/")[2]])
    if union := schema.get("anyOf", schema.get("oneOf")):
        choices = [choice for choice in union if choice != {"type": "null"}]
        return " or ".join(dict.fromkeys(map(_describe_type, choices)))
    if "enum" in schema or "const" in schema:
        names = schema.get("enum", [schema.get("const")])
        return ", ".join(f"`{name}`" for name in names) if len(names) < 5 else "a name"
    if "minimum" in schema and schema.get("maximum", _UNBOUNDED) < _UNBOUNDED:
        return f"{schema['minimum']} to {schema['maximum']}"
    return _TYPE_NAMES.get(schema.get("type", ""), "mapping")


if __name__ == "__main__":
    for page in (*ROOT.glob("docs/**/*.md"), *ROOT.glob("e2e/**/*.md")):
        page.write_text(with_updated_tables(page.read_text(encoding="utf-8")), encoding="utf-8")
