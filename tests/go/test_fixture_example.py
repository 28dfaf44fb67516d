"""The Go examples that the documentation quotes pass their tests."""

import pytest

from tests.go.go_client import EXAMPLE
from tests.go.go_commands import go_test

pytestmark = [pytest.mark.go, pytest.mark.slow]


@pytest.mark.extended
def test_go_example_passes() -> None:
    assert go_test(EXAMPLE, "./...").count("--- PASS: Test") == 6
