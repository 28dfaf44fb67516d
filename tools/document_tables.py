"""Write the tables of the documents that follow from the program.

`python -m tools.document_tables` rewrites the table below each `<!-- keys of MODEL -->` (a model of
scenario files) and each `<!-- RPCs of SERVICE -->`; all else is written by hand.
"""

from __future__ import annotations

import json
import re
from collections.abc import Iterable
from pathlib import Path
from typing import Any

from csi_spec import csi_pb2
from mockdriver import durations
from mockdriver.driver.rpcs import BY_NAME
from mockdriver.story.schema import json_schema
from mockdriver.validation.quantities import QUANTITY_PATTERN
from mockdriver.validation.status_codes import STATUS_CODES

DOCS = Path(__file__).resolve().parent.parent / "docs"
SCHEMA = json_schema()

_TABLE = re.compile(r"<!-- (keys|RPCs) of (\w+) -->\n\n(?:\|.*\n)*\n*")
_LONG = 2**40
_PATTERNS = {durations.PATTERN: "duration", QUANTITY_PATTERN: "quantity"}
_KINDS = {
    "integer": "integer",
    "number": "number",
    "boolean": "boolean",
    "string": "string",
    "array": "list",
}


def rewritten(text: str) -> str:
    """Return a document's text with fresh tables in it."""

    def fresh(found: re.Match[str]) -> str:
        rows = (_keys if found[1] == "keys" else _rpcs)(found[2])
        lines = "".join(f"| {' | '.join(cells)} |\n" for cells in rows)
        head, rest = lines.split("\n", 1)
        rule = "|" + "---|" * (head.count(" | ") + 1)
        return f"<!-- {found[1]} of {found[2]} -->\n\n{head}\n{rule}\n{rest}\n"

    return _TABLE.sub(fresh, text)


def _rpcs(service: str) -> Iterable[tuple[str, ...]]:
    yield "RPC", "Required capability", "Required fields"
    for method in csi_pb2.DESCRIPTOR.services_by_name[service].methods:
        if rpc := BY_NAME.get((service, method.name)):
            required = ", ".join(f"`{name}`" for name in rpc.required)
            yield f"`{rpc.name}`", f"`{rpc.needs}`" if rpc.needs else "-", required or "-"


def _keys(model: str) -> Iterable[tuple[str, ...]]:
    """Yield the keys of a model, without those that the page explains beside the table."""
    definition = SCHEMA if model == "Scenario" else SCHEMA["$defs"][model]
    yield "Key", "Value", "Description"
    for key, part in definition["properties"].items():
        if key in (*STATUS_CODES, "wait", "as"):
            continue
        value = _value(part)
        if key in definition.get("required", ()):
            value += ", *required*"
        elif isinstance(default := part.get("default", ""), bool | int | float) or default:
            plain = default if isinstance(default, str) else json.dumps(default).removesuffix(".0")
            value += f", default `{plain}`"
        meaning = re.sub(
            r"(`[^`]*`)|<", lambda found: found[1] or "&lt;", part.get("description", "")
        )
        yield f"`{key}`", value, " ".join(meaning.split()).rstrip(".")


def _value(part: dict[str, Any]) -> str:
    """Return in a few words what a key can have."""
    if name := _PATTERNS.get(part.get("pattern", "")):
        return name
    if "$ref" in part:
        return _value(SCHEMA["$defs"][part["$ref"].rpartition("/")[2]])
    if union := part.get("anyOf", part.get("oneOf")):
        choices = [choice for choice in union if choice != {"type": "null"}]
        return " or ".join(dict.fromkeys(map(_value, choices)))
    if "enum" in part or "const" in part:
        names = part.get("enum", [part.get("const")])
        return ", ".join(f"`{name}`" for name in names) if len(names) < 5 else "a name"
    if "minimum" in part and part.get("maximum", _LONG) < _LONG:
        return f"{part['minimum']} to {part['maximum']}"
    return _KINDS.get(part.get("type", ""), "mapping")


if __name__ == "__main__":
    for page in DOCS.glob("**/*.md"):
        page.write_text(rewritten(page.read_text(encoding="utf-8")), encoding="utf-8")
