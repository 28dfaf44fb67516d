"""mypy detects incorrect calls to the public API."""

import subprocess
import sys

import pytest

# Most users do not install types-grpcio. To match, this configuration makes every grpc type Any.
CONFIG = """
[mypy]
follow_imports = silent
warn_unused_ignores = true
[mypy-grpc.*]
follow_imports = skip
follow_imports_for_stubs = true
"""


@pytest.mark.extended
@pytest.mark.slow
def test_mypy_detects_incorrect_calls_without_grpc_stubs(tmp_path, request):
    (tmp_path / "mypy.ini").write_text(CONFIG)
    command = [sys.executable, "-m", "mypy", request.path.with_name("typing_examples.py")]
    result = subprocess.run(command, cwd=tmp_path, capture_output=True, text=True, check=False)
    assert result.returncode == 0, result.stdout
