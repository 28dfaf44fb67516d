"""The accepted spellings of gRPC status codes."""

from __future__ import annotations

import pytest

from mockdriver.validation.status_codes import code_name, go_name


@pytest.mark.parametrize(
    "spelling", ["RESOURCE_EXHAUSTED", "ResourceExhausted", "resource_exhausted", "8", 8]
)
def test_every_spelling_of_a_code_normalizes_to_one_name(spelling: object) -> None:
    assert code_name(spelling) == "RESOURCE_EXHAUSTED"


@pytest.mark.parametrize("spelling", ["", "!", "NOT FOUND", "17", "-1", "08", "NOT_*", "8.0"])
def test_unrecognized_status_code_name_is_returned_unchanged(spelling: str) -> None:
    assert code_name(spelling) == spelling


def test_go_name_matches_the_grpc_go_spelling() -> None:
    assert [go_name(code) for code in ("OK", "CANCELLED", "RESOURCE_EXHAUSTED")] == [
        *("OK", "Canceled", "ResourceExhausted")
    ]
