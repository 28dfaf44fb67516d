"""`mockdriver conformance` against the mock driver from Kubernetes' e2e tests. Needs no cluster."""

import json
import subprocess
import sys

from cluster.programs import Programs
from cluster.waiting import wait_until


def test_the_mock_driver_from_kubernetes_passes_every_check(run):
    socket = run.path / "mock.sock"
    mock = Programs.from_environment().command(
        "upstreammock", f"-socket={socket}", "-attach-limit=2"
    )
    flags = (f"--controller-endpoint={socket}", f"--node-endpoint={socket}", "--fill=3")
    command = (sys.executable, "-m", "mockdriver", "conformance", *flags, "--output=json")
    with subprocess.Popen(mock) as process:
        try:
            wait_until(socket.exists, "the mock driver listens")
            result = subprocess.run(
                command, capture_output=True, text=True, check=False, timeout=120
            )
        finally:
            process.kill()

    assert result.returncode == 0, result.stdout + result.stderr
    checks = [json.loads(line) for line in result.stdout.splitlines()]
    assert checks
    assert [check for check in checks if check["status"] != "pass"] == []
