import pytest

from tools import eslint


@pytest.mark.nodejs
@pytest.mark.slow
def test_scripts_pass_eslint():
    assert eslint.main() == 0
