"""One code, and the ways in which people write it."""

from __future__ import annotations

import pytest

from mockdriver.validation.status_codes import code_name, go_name


@pytest.mark.parametrize(
    "given", ["RESOURCE_EXHAUSTED", "ResourceExhausted", "resource_exhausted", "8", 8]
)
def test_a_code_has_one_name_however_it_is_written(given: object) -> None:
    assert code_name(given) == "RESOURCE_EXHAUSTED"


@pytest.mark.parametrize("given", ["", "!", "NOTFOUND", "17", "-1", "08", "NOT_*", "8.0"])
def test_what_means_no_code_stays_as_it_is(given: str) -> None:
    assert code_name(given) == given


def test_codes_have_the_names_that_go_prints() -> None:
    assert [go_name(code) for code in ("OK", "CANCELLED", "RESOURCE_EXHAUSTED")] == [
        *("OK", "Canceled", "ResourceExhausted")
    ]
