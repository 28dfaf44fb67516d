"""`explore --endpoint` with a driver that was deployed from an earlier release."""

import subprocess
import sys
from pathlib import Path
from tempfile import TemporaryDirectory

from mockdriver.control.verdict_rpcs import VerdictRpcs
from mockdriver.validation.errors import InvalidInput
from tests.server.in_process import listening


def test_explore_reports_violations_if_the_server_lacks_the_field_after(monkeypatch):
    def reject(*arguments):
        raise InvalidInput(("request",), "it contains unknown fields")

    monkeypatch.setattr(VerdictRpcs, "_findings_since", reject)
    program = [sys.executable, "-m", "mockdriver"]
    script = '"$@" ctl call DeleteVolume; "$@" ctl call ControllerGetNodeInfo i-1'
    with TemporaryDirectory(dir="/tmp") as directory, listening(Path(directory, "s")):
        options = [f"--endpoint={directory}/s", f"--findings={directory}/f", "--max-runs=0"]
        result = subprocess.run(
            [*program, "explore", *options, "--", "sh", "-c", script, "sh", *program],
            capture_output=True,
            text=True,
            check=False,
        )

    assert result.returncode == 1, result.stderr
    assert "DeleteVolume: required-field" in result.stdout
