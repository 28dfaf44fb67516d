"""The division of the tests between `make test` and `make test-extended`."""

import pytest


@pytest.mark.parametrize(
    ("expression", "expected"),
    [
        ("not extended", "seed[0] seed[1] seed[2] nth[a] nth[c] named[y] other"),
        ("extended", "seed[3] nth[b] named[x]"),
    ],
)
def test_each_case_belongs_to_one_target(pytester, monkeypatch, expression, expected):
    monkeypatch.setattr("tests.seeds.QUICK", False)
    pytester.makeini("[pytest]\nmarkers =\n  extended\n  extended_except")
    pytester.makeconftest("from tests.conftest import pytest_collection_modifyitems")
    pytester.makepyfile(
        test_sample="""
        import pytest
        from tests.seeds import seeds

        @pytest.mark.parametrize("case", seeds(4))
        def test_seed(case): pass

        @pytest.mark.parametrize("case", "abc")
        @pytest.mark.extended_except(every=2)
        def test_nth(case): pass

        @pytest.mark.parametrize("case", "xy")
        @pytest.mark.extended_except("[y]")
        def test_named(case): pass

        def test_other(): pass
        """
    )

    [collected] = pytester.inline_run("-m", expression).getcalls("pytest_collection_finish")

    items = collected.session.items
    assert [item.name.removeprefix("test_") for item in items] == expected.split()
