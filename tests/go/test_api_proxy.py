"""The API proxy. e2e/test_exploration.py runs it against a real API server."""

import pytest

from tests.go.go_commands import assert_formatted_and_vetted, assert_passes_staticcheck, go_test
from tools.go_programs import SOURCES

pytestmark = [pytest.mark.go, pytest.mark.extended]


def test_api_proxy_passes_gofmt_go_vet_and_staticcheck():
    assert_formatted_and_vetted(SOURCES / "api-proxy")
    assert_passes_staticcheck(SOURCES / "api-proxy")


def test_api_proxy_passes_its_unit_tests():
    assert "--- PASS" in go_test(SOURCES / "api-proxy")
