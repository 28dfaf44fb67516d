"""Parses YAML or JSON into PyYAML events, and explains common syntax errors."""

from __future__ import annotations

import json
import re
import unicodedata
from collections.abc import Iterator
from typing import Any

import yaml

from mockdriver.message_text import printable
from mockdriver.scenario.document.limits import MAX_VALUES
from mockdriver.scenario.document.source import position_at
from mockdriver.validation.errors import ScenarioErrors, fatal_error

_LOADER = getattr(yaml, "CSafeLoader", yaml.SafeLoader)  # some platforms lack libyaml

_UNICODE_SPACE = "[\u00a0\u2000-\u200b\u202f\u2060\u3000\ufeff]"
_MISPLACED_SPACE = re.compile(f"(?:^|^-|:)({_UNICODE_SPACE})|({_UNICODE_SPACE})$")
_CURLY_QUOTES = re.compile("[\u2018\u201c\u201e].*[\u2019\u201c\u201d]")

UNRENDERED_TEMPLATE = 'found "{{"; render the template first, or quote the value'
_CAUSES = {
    "\t": "found a tab; indent with spaces",
    "```": "found a Markdown code fence; remove the ``` lines",
    "~~~": "found a Markdown code fence; remove the ~~~ lines",
    "{{": UNRENDERED_TEMPLATE,
}
"""Hints for a syntax error, each selected by the first characters of a nearby line."""

_PLACEHOLDER_VALUE = re.compile(r"[\w./-]{0,256}(?:\{(?:n|node)\}[\w./-]{0,256})+")

_JSON_TOKEN = re.compile(r'"(?:[^"\\]++|\\.)*+"|[][{}\n]|[^][{},:\s]+')


def parse(text: str, file: str) -> Iterator[Any]:
    """Yield the events of a YAML stream or JSON object. Raises ScenarioErrors."""
    try:
        if _is_json(text):
            yield from _json_events(text, file)
        else:
            yield from iter(_LOADER(text).get_event, None)
    except (yaml.YAMLError, UnicodeEncodeError) as error:
        raise _explain(error, text, file) from None


def lookalike_problem(scalar: str) -> str | None:
    """Return an error if an unquoted scalar has curly quotes or a misplaced Unicode space.

    Such characters look like YAML syntax, but YAML reads them as part of the value.
    """
    if scalar.isascii():
        return None
    if match := _MISPLACED_SPACE.search(scalar):
        return _unicode_space_error(match[1] or match[2])
    if _CURLY_QUOTES.fullmatch(scalar):
        return "found typographic quotes; use straight quotes"
    return None


def placeholder_error(value: str) -> str:
    return f"YAML reads the braces in {value} as a mapping; put the whole value in quotes"


def _unicode_space_error(character: str) -> str:
    name = "non-breaking space" if character == "\u00a0" else unicodedata.name(character).lower()
    return f"found a {name} (U+{ord(character):04X}); use a regular space, or quote the value"


def _explain(error: Exception, text: str, file: str) -> ScenarioErrors:
    if isinstance(error, yaml.MarkedYAMLError) and (mark := error.problem_mark):
        lines = text.split("\n", mark.line + 1)
        # The parser may notice a problem one line late.
        for number in range(max(mark.line - 1, 0), min(mark.line + 1, len(lines))):
            line = lines[number].partition("#")[0]
            if match := re.search(_UNICODE_SPACE, line):
                return fatal_error(
                    file, _unicode_space_error(match[0]), (number + 1, match.start() + 1)
                )
            for start, cause in _CAUSES.items():
                if line.lstrip(" ").startswith(start):
                    return fatal_error(file, cause, (number + 1, line.index(start) + 1))
        line = lines[mark.line][: mark.column + 256] if mark.line < len(lines) else ""
        for match in _PLACEHOLDER_VALUE.finditer(line, max(mark.column - 256, 0)):
            if match.start() <= mark.column <= match.end():
                position = (mark.line + 1, match.start() + 1)
                return fatal_error(file, placeholder_error(match[0]), position)
        problem = f"invalid YAML: {printable(str(error.problem))}"
        is_at_comparison = line[mark.column :].startswith(">")
        if line[: mark.column + 1].endswith("[*]"):
            problem += '; quote a field path that contains "[*]"'
        elif is_at_comparison or re.search("alias|block scalar", error.context or ""):
            problem += '; quote values that start with "*" or ">"'
        return fatal_error(file, problem, (mark.line + 1, mark.column + 1))
    if match := yaml.reader.Reader.NON_PRINTABLE.search(text):
        problem = f"invalid YAML: the character U+{ord(match[0]):04X} is not allowed"
        return fatal_error(file, problem, position_at(text, match.start()))
    return fatal_error(file, f"invalid YAML: {printable(str(error))}")


def _is_json(text: str) -> bool:
    # json.loads enforces no limits, so oversized input is left to the streaming YAML parser.
    if not re.match(r"\s*\{", text) or text.count(",") + text.count("[") > MAX_VALUES:
        return False
    try:
        json.loads(text, object_pairs_hook=len, parse_int=len)  # checks syntax, keeps no data
    except (ValueError, RecursionError):
        return False
    return True


def _json_events(text: str, file: str) -> Iterator[yaml.Event]:
    """Yield events for valid JSON.

    Neither library can do this. PyYAML rejects some valid JSON, such as surrogate pairs and long
    keys, and the `json` module does not report line and column numbers.
    """
    yield yaml.DocumentStartEvent()
    line = line_start = 0
    for match in _JSON_TOKEN.finditer(text):
        lexeme = match[0]
        mark = yaml.Mark(file, match.start(), line, match.start() - line_start, None, 0)
        if lexeme == "\n":
            line, line_start = line + 1, match.end()
        elif lexeme == "{":
            yield yaml.MappingStartEvent(None, None, True, mark)
        elif lexeme == "[":
            yield yaml.SequenceStartEvent(None, None, True, mark)
        elif lexeme in "]}":
            yield yaml.MappingEndEvent(mark) if lexeme == "}" else yaml.SequenceEndEvent(mark)
        elif not lexeme.startswith('"'):
            yield yaml.ScalarEvent(None, None, (True, False), lexeme, mark)
        elif "\\" not in lexeme and lexeme.isascii():
            yield yaml.ScalarEvent(None, None, (False, True), lexeme[1:-1], mark)
        elif re.search("[\ud800-\udfff]", value := json.loads(lexeme)):
            raise fatal_error(
                file, "the string has an unpaired surrogate", (line + 1, mark.column + 1)
            )
        else:
            yield yaml.ScalarEvent(None, None, (False, True), value, mark)
