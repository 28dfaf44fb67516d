"""Shell-style wildcard patterns."""

from __future__ import annotations

import re
from fnmatch import fnmatchcase

import pytest
from hypothesis import given
from hypothesis import strategies as st

from mockdriver.faults.pattern import Pattern


@pytest.mark.parametrize(
    ("pattern", "matching", "not_matching"),
    [
        ("vol-1", ["vol-1"], ["vol-10", "Vol-1", ""]),
        ("", [""], ["a"]),
        ("*", ["", "a", "a\nb"], []),
        ("?", ["a", "å", "\n"], ["", "ab"]),
        ("[a-c]", ["[a-c]"], ["a"]),
        (r"\*", ["*"], ["a", r"\*"]),
        (r"\?\*x*", ["?*x", "?*xy"], ["ab"]),
        (r"a\b", [r"a\b"], ["ab"]),
        (r"a\\b", [r"a\b"], ["ab"]),
        ("a\\", ["a\\"], ["a"]),
    ],
)
def test_pattern_must_match_the_whole_string(
    pattern: str, matching: list[str], not_matching: list[str]
) -> None:
    compiled = Pattern(pattern)
    assert [text for text in [*matching, *not_matching] if compiled.matches(text)] == matching


@given(st.text("ab*?", max_size=8), st.text("ab", max_size=10))
def test_wildcards_agree_with_fnmatch(pattern: str, text: str) -> None:
    assert Pattern(pattern).matches(text) == fnmatchcase(text, pattern)


@given(st.text(max_size=20))
def test_escaped_string_matches_only_itself(text: str) -> None:
    pattern = Pattern(re.sub(r"([*?\\])", r"\\\1", text))
    assert pattern.is_exact
    assert pattern.matches(text)
    assert not pattern.matches(text + "x")


@pytest.mark.parametrize("pattern", ["*a" * 2_000, "*" + "a?" * 2_000 + "b", "*" * 4_000 + "b"])
def test_pathological_pattern_does_not_backtrack(pattern: str) -> None:
    # A matcher that backtracked over `*` would take exponential time here.
    assert not Pattern(pattern).matches("a" * 1_000 + "c")
