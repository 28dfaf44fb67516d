from __future__ import annotations

import time
from itertools import pairwise
from typing import Any

import pytest

from mockdriver.scenario import composing
from mockdriver.scenario.composing import compose, plain_value
from mockdriver.validation.mistakes import InvalidInput, ScenarioMistakes


def data_of(text: str) -> Any:
    return compose(text, "f").data


def refusal_of(text: str) -> str:
    """Return the line about a text that is not composed, without the file's name."""
    with pytest.raises(ScenarioMistakes) as caught:
        compose(text, "f")
    (line,) = str(caught.value).splitlines()
    return line.removeprefix("f:")


@pytest.mark.parametrize(
    ("text", "data"),
    [
        ("a: [1, 2.5, x, 'y', \"z\", true, ~]", {"a": [1, 2.5, "x", "y", "z", True, None]}),
        (
            "{25: a, true: b, 'q': c, ~: d, 007: e}",
            {"25": "a", "true": "b", "q": "c", "~": "d", "007": "e"},
        ),
        ("%YAML 1.2\n---\na: yes\n...\n", {"a": "yes"}),
        ("a: &x {b: [1]}\nc: [*x, *x]\n", {"a": {"b": [1]}, "c": [{"b": [1]}, {"b": [1]}]}),
        ("# only words\n", None),
        ("---\n", None),
    ],
)
def test_plain_data_comes_out(text: str, data: Any) -> None:
    assert data_of(text) == data


def test_every_part_has_its_position() -> None:
    found = compose("a:\n  b: [x, {c: y}]\nd: &x {e: f}\ng: *x\nh:\ni: j\n", "f")
    assert found.position(("a",)) == (1, 1)
    assert found.position(("a", "b", 1, "c")) == (2, 11)
    assert found.position(("a", "b", 0)) == (2, 7)
    assert found.position(("h",)) == (5, 1)
    # What is not there, or behind an alias, stands where it would be held.
    assert found.position(("a", "c", "d")) == (1, 1)
    assert found.position(("g", "e")) == (4, 1)


@pytest.mark.parametrize(
    ("text", "line"),
    [
        ("a:\n\t- b\n", "2:1: file: not readable as YAML: a tab where YAML allows spaces only"),
        ("a: b: c\n", "1:5: file: not readable as YAML: mapping values are not allowed in"),
        ("a: [b\n", "2:1: file: not readable as YAML: did not find expected ',' or ']'"),
        ('a: "\\UFFFFFFFF"', "1:7: file: not readable as YAML: found invalid"),
        ("a: 1\n---\nb: 2\n", "3:1: file: a second document, allowed: one in a file"),
        ("%YAML 2.0\n---\na: b\n", "1:1: file: not readable as YAML: found incompatible YAML docu"),
        ("a: 1\nb: 2\na: 3\n", "3:1: a: this key is there already, at 1:1; once is allowed"),
        ("? [a]\n: b\n", "1:3: file: a key that is no text, allowed: text"),
        ("{{a: b}: c}\n", "1:2: file: a key that is no text, allowed: text"),
        ("a: &x b\n*x : c\n", "2:1: file: a key that is no text, allowed: text"),
        ("<<: {a: b}\n", "1:1: file: an empty key or a merge key (<<)"),
        ("!!int 5: a\n", '1:1: file: the tag "tag:yaml.org,2002:int" is not allowed'),
        ("a: !!python/object/apply:os.system [id]\n", '1:4: a: the tag "tag:yaml.org,2002:python'),
        ("a: !!map [b]\n", '1:4: a: the tag "tag:yaml.org,2002:map" is not allowed'),
        ("a: 1e999\n", "1:4: a: a number of more than 64 bits, allowed: less, or text in quotes"),
        ('a: "\\udfff"\n', "1:7: file: not readable as YAML: found invalid Unicode"),
        ("a: *b\n", '1:4: a: the alias "*b" has no anchor before it'),
        ("a: &b [*b]\n", '1:8: a[0]: the alias "*b" has no anchor before it'),
    ],
)  # fmt: skip
def test_what_cannot_be_used_is_a_mistake_with_its_position(text: str, line: str) -> None:
    assert refusal_of(text).startswith(line)


# -------------------------------------------------------------------------------------------- caps


@pytest.fixture
def few_values(monkeypatch: pytest.MonkeyPatch) -> str:
    """Lower the cap on values, which saves seconds; return the text of what is over it."""
    monkeypatch.setattr(composing, "MAX_NODES", 900)
    return "too many values, allowed: at most 900, aliases as what they stand for"


@pytest.mark.parametrize("piece", ["a,", "[],", "{},", "&a ,", "'',"])
def test_values_are_counted_while_composing(piece: str, few_values: str) -> None:
    assert refusal_of("[" + piece * 150_000).endswith(f": [899]: {few_values}")
    assert len(data_of("[" + "a," * 899 + "]")) == 899


def test_keys_are_counted_too(few_values: str) -> None:
    assert refusal_of("{" + ",".join(f"k{n}: v" for n in range(1000))).endswith(few_values)


def test_an_alias_counts_as_what_it_stands_for(few_values: str) -> None:
    lines = ["a: &a [x,x,x,x,x,x,x,x,x]"]
    lines += [f"{b}: &{b} [{','.join([f'*{a}'] * 9)}]" for a, b in pairwise("abcdefghi")]
    line = refusal_of("\n".join(lines))
    assert line.startswith("3:")
    assert line.endswith(few_values)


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
def test_depth_is_counted_while_composing(text: str) -> None:
    assert refusal_of(text).endswith("nested too deep, allowed: at most 40 levels")


def test_as_deep_as_is_allowed_is_composed() -> None:
    assert data_of("[" * composing.MAX_DEPTH + "]" * composing.MAX_DEPTH)


@pytest.mark.parametrize(
    "text",
    [
        "[" * 2**20,
        "? " * 2**19,
        "a:\n" * 2**18,
        "[" + "&a ," * 2**18,
        "{" + ",".join(map(str, range(150_000))),
        "!<" + "a" * 2**20 + "> b",
        "%A b\n" * 2**17 + "---\na: b\n",
        '"' + "\\n" * 2**19,
    ],
    ids=["lists", "keys", "lines", "anchors", "names", "tag", "directives", "escapes"],
)
def test_the_worst_text_costs_less_work_than_a_second(text: str) -> None:
    before = time.process_time()  # of this process alone, however busy the machine is
    refusal_of(text)
    assert time.process_time() - before < 1


# ----------------------------------------------------------------------------------------- scalars


@pytest.mark.parametrize(
    ("text", "value"),
    [
        ("", None),
        ("null", None),
        ("true", True),
        ("FALSE", False),
        ("-17", -17),
        ("+5", 5),
        ("007", 7),
        ("9223372036854775807", 2**63 - 1),
        ("0" * 48 + "1", 1),
        (".5", 0.5),
        ("-2e3", -2000.0),
        *(
            (text, text)
            for text in ("yes", "1_000", "2026-11-30", "12:30", "-", "0x1F", "1e", ".nan")
        ),
    ],
)
def test_a_plain_scalar_is_null_a_flag_a_number_or_text(text: str, value: object) -> None:
    found = plain_value(text)
    assert (found, type(found)) == (value, type(value))


@pytest.mark.parametrize("text", ["9223372036854775808", "9" * 10_000, "1e999", "-1e99"])
def test_a_number_that_no_field_can_hold_is_refused(text: str) -> None:
    with pytest.raises(InvalidInput, match="64 bits"):
        plain_value(text)
