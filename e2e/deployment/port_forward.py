"""Forwards a local port to the controller's pod with `kubectl port-forward`."""

import re
import subprocess
from collections.abc import Iterator
from contextlib import contextmanager

from cluster.cluster import Cluster
from cluster.installation import CONTROLLER
from mockdriver.endpoint import TcpAddress


@contextmanager
def port_forward(cluster: Cluster, port: int) -> Iterator[TcpAddress]:
    command = cluster.kubectl_command(
        "-n",
        "mockdriver",
        "port-forward",
        "--address=127.0.0.1",
        f"deployment/{CONTROLLER}",
        f":{port}",
    )
    with subprocess.Popen(command, stdout=subprocess.PIPE, text=True) as process:  # noqa: S603
        try:
            assert process.stdout is not None
            yield TcpAddress("127.0.0.1", int(re.findall(r":(\d+)", process.stdout.readline())[0]))
        finally:
            process.kill()
