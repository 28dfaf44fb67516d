"""The division of the tests between `make test` and `make test-extended`."""

import pytest

from tests.extended import KEPT
from tests.packaging.tree import ROOT


def test_every_entry_names_exactly_one_test():
    stale = [
        f"{file}::{start}"
        for file, tests in KEPT.items()
        for start in tests
        if (ROOT / "tests" / file).read_text(encoding="utf-8").count(f"def {start}") != 1
    ]

    assert stale == []


@pytest.mark.parametrize(
    ("expression", "expected"),
    [
        ("not extended", "seed[0] seed[1] seed[2] nth[a] nth[c] named[y] other"),
        ("extended", "seed[3] nth[b] named[x]"),
    ],
)
def test_each_case_belongs_to_one_target(pytester, monkeypatch, expression, expected):
    monkeypatch.setattr("tests.seeds.QUICK", False)
    monkeypatch.setitem(KEPT, "test_sample.py", {"test_nth": 2, "test_named": ("[y]",)})
    pytester.makeini("[pytest]\nmarkers = extended")
    pytester.makeconftest("from tests.conftest import pytest_collection_modifyitems")
    pytester.makepyfile(
        test_sample="""
        import pytest
        from tests.seeds import seeds

        @pytest.mark.parametrize("case", seeds(4))
        def test_seed(case): pass

        @pytest.mark.parametrize("case", "abc")
        def test_nth(case): pass

        @pytest.mark.parametrize("case", "xy")
        def test_named(case): pass

        def test_other(): pass
        """
    )

    [collected] = pytester.inline_run("-m", expression).getcalls("pytest_collection_finish")

    items = collected.session.items
    assert [item.name.removeprefix("test_") for item in items] == expected.split()
