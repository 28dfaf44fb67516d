from __future__ import annotations

import json
import textwrap
from itertools import pairwise

import pytest
import yaml
from hypothesis import given, settings
from hypothesis import strategies as st

from mockdriver.scenario.document import limits
from mockdriver.scenario.document.reader import read_document
from mockdriver.scenario.document.writer import format_yaml
from mockdriver.validation.errors import InvalidInput, ScenarioErrors
from tests.seeds import examples


def data_of(text):
    return read_document(text, "f").data


def error_of(text: str) -> str:
    """Return the error for an invalid document, without the file's name."""
    with pytest.raises(ScenarioErrors) as caught:
        read_document(text, "f")
    (line,) = str(caught.value).splitlines()
    return line.removeprefix("f:")


@pytest.mark.parametrize(
    ("text", "data"),
    [
        (
            "[0755, 1.10, 1e999, True, no, '~', ~]",
            ["0755", "1.10", "1e999", "True", "no", "~", None],
        ),
        ("{25: a, ~: b, 007: c, '<<': d}", {"25": "a", "~": "b", "007": "c", "<<": "d"}),
        ("%YAML 1.2\n---\na: yes\n...\n", {"a": "yes"}),
        ("a: &x b\n*x : *x\n", {"a": "b", "b": "b"}),
        ("# only a comment\n", None),
        ("---\n# Source: a.yaml\n---\na: b\n---\n{}\n---\n", {"a": "b"}),
        ("{a: x, <<: [{a: y, b: y}, {b: z, c: z}]}", {"a": "x", "b": "y", "c": "z"}),
        ("{!!merge <<: {a: y, <<: {b: z}}, a: x}", {"a": "x", "b": "z"}),
        ("!!seq [!!str null, ! null, !!null '', !!int '5']", ["null", "null", None, "5"]),
        ("[!!binary aGk=, !!set {a}, !!omap [a: b]]", ["hi", ["a"], {"a": "b"}]),
        ("a: 10\u00a0GiB\nb: '\u00a0'", {"a": "10\u00a0GiB", "b": "\u00a0"}),
        ('\t{"a"\n:"\\ud83d\\ude80\\/"}', {"a": "\U0001f680/"}),
    ],
)
def test_yaml_reader_keeps_scalars_as_strings_and_builds_collections(text, data):
    assert data_of(text) == data


DATA = st.dictionaries(st.text(), st.none() | st.text() | st.lists(st.text()), min_size=1)


@settings(max_examples=examples(50), derandomize=True)
@given(DATA, st.booleans(), st.sampled_from([None, "\t"]))
def test_json_and_written_yaml_round_trip(data, ascii_only, indent):
    assert data_of(json.dumps(data, ensure_ascii=ascii_only, indent=indent)) == data
    assert data_of(format_yaml(data)) == data


@pytest.mark.parametrize("text", ["", "null", "no", "0755", "1e3", "<<", "\u00a0a", "“a”"])
def test_ambiguous_strings_are_written_in_quotes(text):
    written = format_yaml({text: text})
    assert data_of(written) == yaml.safe_load(written) == {text: text}


def test_key_path_resolves_to_its_line_and_column():
    document = read_document("a:\n  bC: [x, {c: y}]\nd: &x {e: f}\ng: {<<: *x}\n", "f")
    assert document.locate(("a", "b_c", 1, "c")) == (("a", "bC", 1, "c"), (2, 12))
    assert document.locate(("d", "missing")) == (("d", "missing"), (3, 1))
    assert document.locate(("g", "e")) == (("g", "e"), (3, 8))
    assert read_document('{\n "a": [1, 2]}', "f").locate(("a", 1))[1] == (2, 11)


@pytest.mark.parametrize(
    ("text", "line"),
    [
        ("a:\n\t- b\n", "2:1: file: found a tab"),
        ("```yaml\na: b\n```\n", "1:1: file: found a Markdown code fence"),
        ("a: b\n```\n", "2:1: file: found a Markdown code fence"),
        ("a:\n\u00a0\u00a0b: c\n", "2:1: file: found a non-breaking space"),
        ("a:\u00a0b\nc: d\n", "1:1: file: found a non-breaking space"),
        ("c: d\na:\u00a0b\ne: f\n", "2:3: file: found a non-breaking space"),
        ("a: b\u200b\n", "1:4: a: found a zero width space"),
        ("a: “b”\n", "1:4: a: found typographic quotes"),
        ("a: {{ .Values.a }}\n", '1:5: a: found "{{"'),
        ("a: b: c\n", "1:5: file: invalid YAML: mapping values are not allowed"),
        ("a: 1\n---\nb: 2\n", "3:1: file: found a second document"),
        ("a: 1\nb: 2\na: 3\n", "3:1: a: duplicate key, first set at 1:1"),
        ('{"a": 1, "a": 2}', "1:10: a: duplicate key"),
        ('{"a": "\\udfff"}', "1:7: file: the string has an unpaired surrogate"),
        ("? [a]\n: b\n", "1:3: file: a key must be a string"),
        ("<<: a\n", '1:5: ["<<"]: a merge key requires a mapping'),
        ("a: !!python/name:len [b]\n", '1:4: a: unsupported tag "!!python/name:len"'),
        ("a: !OK\n", '1:4: a: unsupported tag "!OK"; quote'),
        ("a: !!map [b]\n", "1:4: a: a list is not a valid !!map"),
        ("a: !!int b\n", '1:4: a: "b" is not a valid !!int'),
        ("a: *Volume\n", '1:4: a: undefined alias "*Volume"; define its anchor earlier, or quote'),
        ("a: &base 1\nb: *bsae\n", '2:4: b: undefined alias "*bsae", did you mean "*base"?'),
        ("a: &b [*b]\n", '1:8: a[0]: the alias "*b" is inside the value that it refers to'),
    ],
)
def test_yaml_error_names_its_cause_and_position(text, line):
    assert error_of(text).startswith(line)


@pytest.fixture
def low_value_limit(monkeypatch):
    monkeypatch.setattr(limits, "MAX_VALUES", 900)
    return "exceeds the limit of 900 keys and values"


@pytest.mark.parametrize("piece", ["a,", "[],", "{},", "&a ,", "'',"])
def test_value_limit_is_enforced_while_parsing(piece: str, low_value_limit: str) -> None:
    assert error_of("[" + piece * 900).endswith(f": [899]: the document {low_value_limit}")
    assert len(data_of("[" + "a," * 899 + "]")) == 899


def test_oversized_text_is_rejected_before_parsing(low_value_limit):
    assert error_of("- {a: b}\n" * 500) == f"1:1: file: the document {low_value_limit}"
    assert data_of(f"'{',' * 1000}' # {',' * 1000}") == "," * 1000


@pytest.mark.parametrize(
    ("start", "piece", "end", "values"),
    [
        ("[", "[a],", "]", 2),
        ("[", "{a: [b, ], c: {}},", "]", 6),
        ("", "- a: i-{n}\n  b: c\n", "", 5),
        ("", "- [[a]]\n", "", 3),
    ],
)
def test_estimate_rejects_only_text_that_exceeds_the_limit(
    start, piece, end, values, low_value_limit
):
    count = 899 // values

    assert len(data_of(start + piece * count + end)) == count
    assert error_of(start + piece * (count * 5 // 4) + end).startswith("1:1: file:")


def test_punctuation_in_a_block_scalar_does_not_count_toward_the_value_limit(low_value_limit):
    text = "- {a: [b]}\n\n" * 1000

    assert data_of("yaml: |+\n" + textwrap.indent(text, "  ")) == {"yaml": text}


def test_keys_count_toward_the_value_limit(low_value_limit: str) -> None:
    assert error_of("{" + ",".join(f"k{n}: v" for n in range(1000))).endswith(low_value_limit)


def test_yaml_alias_counts_toward_the_value_limit_at_its_expanded_size(
    low_value_limit: str,
) -> None:
    lines = ["a: &a [x,x,x,x,x,x,x,x,x]"]
    lines += [f"{b}: &{b} [{','.join([f'*{a}'] * 9)}]" for a, b in pairwise("abcdefghi")]
    line = error_of("\n".join(lines))
    assert line.startswith("3:")
    assert line.endswith(low_value_limit)


@pytest.mark.parametrize(
    "text",
    [
        "[" * 500,
        "{a: " * 500,
        "- " * 500,
        "\n".join(" " * n + "a:" for n in range(900)),
        "a0: &a0 [x]\n" + "\n".join(f"a{n + 1}: &a{n + 1} [*a{n}]" for n in range(100)),
    ],
    ids=["lists", "mappings", "blocks", "lines", "aliases"],
)
def test_depth_limit_is_enforced_while_parsing(text: str) -> None:
    assert error_of(text).endswith("the limit of 40 nesting levels")


def test_document_at_the_depth_limit_is_accepted() -> None:
    assert data_of("[" * limits.MAX_DEPTH + "]" * limits.MAX_DEPTH)


def test_aliases_of_a_long_string_count_toward_the_size_limit():
    assert error_of(f"[&a {'x' * 2**20}{', *a' * 40}]").endswith("the limit of 32 MiB")


def test_yaml_writer_rejects_a_document_over_the_limit(low_value_limit):
    with pytest.raises(InvalidInput, match=low_value_limit):
        format_yaml({"a": [1] * 900})
