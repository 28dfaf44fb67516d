"""The sidecar says why it cannot reach the driver."""

import socket
import subprocess
import sys
import tempfile
from pathlib import Path

import pytest

from mockdriver.endpoint import socket_temp_root

WAIT_FOR_DRIVER = """
import asyncio, os, pathlib, sys
from prometheus_client import CollectorRegistry
from mockdriver.sidecar.csi_plugin import CsiPlugin, open_channel

async def main():
    if os.getuid() == 0:  # Root can use any socket.
        os.setuid(65532)
    channel = open_channel(pathlib.Path(sys.argv[1]))
    await CsiPlugin(channel, 30, CollectorRegistry()).wait_for_name()

asyncio.run(main())
"""


@pytest.mark.slow
def test_socket_without_write_permission_is_logged_with_the_remedy():
    with (
        tempfile.TemporaryDirectory(dir=socket_temp_root(60)) as directory,
        socket.create_server(path := f"{directory}/csi.sock", family=socket.AF_UNIX),
    ):
        Path(directory).chmod(0o755)
        Path(path).chmod(0o555)
        command = [sys.executable, "-c", WAIT_FOR_DRIVER, path]
        with subprocess.Popen(command, stderr=subprocess.PIPE, text=True) as sidecar:
            line = next((line for line in sidecar.stderr if line.startswith("Waiting")), "")
            sidecar.kill()

    assert "Permission denied" in line
    assert "runAsUser" in line
