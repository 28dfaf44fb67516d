"""Forwards a local port to the controller's pod with `kubectl port-forward`."""

import os
import re
import signal
import subprocess
from collections.abc import Iterator
from contextlib import contextmanager

from cluster.cluster import Cluster
from cluster.installation import CONTROLLER
from mockdriver.endpoint import TcpAddress


@contextmanager
def port_forward(cluster: Cluster, port: int) -> Iterator[TcpAddress]:
    """Forward a free port, and forward it again whenever kubectl exits."""
    kubectl = cluster.kubectl_command(
        "-n", "mockdriver", "port-forward", "--address=127.0.0.1", f"deployment/{CONTROLLER}"
    )
    # The loop ends if this process does.
    script = f"""
        "$@" :{port}
        read -r chosen
        while kill -0 $PPID; do "$@" "$chosen:{port}"; sleep 1; done
    """
    with subprocess.Popen(  # noqa: S603
        ["/bin/sh", "-c", script, "sh", *kubectl],
        stdin=subprocess.PIPE,
        stdout=subprocess.PIPE,
        text=True,
        process_group=0,
    ) as process:
        try:
            assert process.stdout is not None
            chosen = re.findall(r":(\d+)", process.stdout.readline())[0]
            print(chosen, file=process.stdin, flush=True)
            yield TcpAddress("127.0.0.1", int(chosen))
        finally:
            os.killpg(process.pid, signal.SIGKILL)
