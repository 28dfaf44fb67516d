"""mypy finds a user's mistakes in calls of the public API."""

import subprocess
import sys

import pytest

# Most users do not install types-grpcio, so everything from grpc is Any.
CONFIG = """
[mypy]
follow_imports = silent
warn_unused_ignores = true
[mypy-grpc.*]
follow_imports = skip
follow_imports_for_stubs = true
"""


@pytest.mark.slow
def test_mistakes_are_found_without_grpc_stubs(tmp_path, request):
    (tmp_path / "mypy.ini").write_text(CONFIG)
    command = [sys.executable, "-m", "mypy", request.path.with_name("typing_facts.py")]
    done = subprocess.run(command, cwd=tmp_path, capture_output=True, text=True, check=False)
    assert done.returncode == 0, done.stdout
