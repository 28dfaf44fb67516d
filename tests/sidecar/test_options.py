import subprocess
import sys

import pytest
from click.testing import CliRunner

from mockdriver.cli import main


@pytest.mark.parametrize(
    ("option", "value", "allowed"),
    [
        ("--timeout", "0s", "greater than zero"),
        ("--http-endpoint", "8080", "[HOST]:PORT"),
        ("--http-endpoint", ":65536", "[HOST]:PORT"),
        ("--http-endpoint", "http://localhost:8080", "[HOST]:PORT"),
        ("--proxy-address", "unix://relative", "absolute"),
    ],
)
def test_invalid_option_error_names_the_option_and_value(tmp_path, option, value, allowed):
    arguments = ["node-info-sidecar", f"--csi-address={tmp_path}/s", option, value]
    result = CliRunner().invoke(main, arguments)
    assert result.exit_code == 2
    assert all(part in result.output for part in (option, value, allowed))


@pytest.mark.slow
@pytest.mark.parametrize("content", ["", "token: [hunter2", "clusters: []"])
def test_invalid_kubeconfig_is_reported_without_its_content(tmp_path, content):
    kubeconfig = tmp_path / "config"
    kubeconfig.write_text(content)
    options = [f"--csi-address={tmp_path}/s", f"--kubeconfig={kubeconfig}"]
    command = [sys.executable, "-m", "mockdriver", "node-info-sidecar", *options]
    result = subprocess.run(command, capture_output=True, text=True, check=False)
    assert result.returncode == 2, result.stderr
    assert f"cannot load Kubernetes credentials from --kubeconfig '{kubeconfig}'" in result.stderr
    assert "hunter2" not in result.stderr
