from __future__ import annotations

import pytest

from mockdriver.message_text import nearest, quoted
from mockdriver.validation.errors import (
    Diagnostic,
    ScenarioErrors,
    describe_value,
    format_path,
    unknown_name,
)


def test_errors_are_sorted_by_position_and_deduplicated() -> None:
    first, second, third = (
        Diagnostic("f", position, "p", "t") for position in [(1, 9), (2, 1), (10, 1)]
    )
    assert str(ScenarioErrors([third, first, second, first])) == (
        "f:1:9: p: t\nf:2:1: p: t\nf:10:1: p: t"
    )


@pytest.mark.parametrize(
    ("path", "text"),
    [
        ((), "file"),
        (("a", 0, "b_c-d", 12), "a[0].b_c-d[12]"),
        ((3,), "[3]"),
        (("instance_types", "m5.large", "slots"), 'instance_types["m5.large"].slots'),
        (("a\nb",), '["a\\nb"]'),
        (("x" * 300,), f'["{"x" * 100}"… (300 characters)]'),
    ],
)
def test_path_is_formatted_with_dots_and_brackets(path: tuple[str | int, ...], text: str) -> None:
    assert format_path(path) == text


@pytest.mark.parametrize(
    ("text", "in_quotes"),
    [
        ('a"b\\', '"a\\"b\\\\"'),
        ("a\nb\x00\x1b", '"a\\nb\\x00\\x1b"'),
        ("å", '"å"'),
        ("\u202ex\ud800\U000e0001", '"\\u202ex\\ud800\\U000e0001"'),
        ("y" * 101, f'"{"y" * 100}"… (101 characters)'),
    ],
)
def test_quoted_text_is_printable_and_short(text: str, in_quotes: str) -> None:
    assert quoted(text) == in_quotes


def test_error_messages_describe_values_in_yaml_terms() -> None:
    values = [None, True, False, "x", 5, 1.5, [1], {"a": 1}]
    assert [describe_value(value) for value in values] == [
        "null", "true", "false", '"x"', "5", "1.5", "a list", "a mapping",
    ]  # fmt: skip


@pytest.mark.parametrize(
    ("name", "known", "expected"),
    [
        ("regster", ["register", "refresh"], "register"),
        ("boot-disk", ["boot_disk", "attached"], "boot_disk"),
        ("get_node_info", ["GET_NODE_INFO", "GET_VOLUME"], "GET_NODE_INFO"),
        ("xyz", ["register", "refresh"], None),
        ("a", [], None),
        ("a" * 49, ["a" * 49], None),  # Long names are too slow to compare.
        ("i-x", [*(f"j{n}" for n in range(200)), "i-x-"], None),
    ],
)
def test_the_nearest_known_name_is_found(name: str, known: list[str], expected: str | None) -> None:
    assert nearest(name, known) == expected


def test_unknown_name_suggests_a_match_or_lists_known_names() -> None:
    names = [f"name{n}" for n in range(100)]
    assert unknown_name("thing", "name7x", names) == (
        'unknown thing "name7x", did you mean "name7"?'
    )
    assert unknown_name("thing", "xyz", names).endswith(
        "; expected one of: " + ", ".join(names[:8]) + " …"
    )
    assert unknown_name("thing", "xyz", []) == 'unknown thing "xyz"'
