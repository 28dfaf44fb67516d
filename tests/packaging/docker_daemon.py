"""Runs a private Docker daemon, which shares no socket or data with the machine's own."""

from __future__ import annotations

import os
import subprocess
import tempfile
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path

from tests.waiting import wait_until

# `--bridge=none` would delete the bridge of another daemon. Use `--network none` or `host`.
_DAEMON = """\
for path in /etc/docker /run/containerd /run/docker; do
    mkdir -p $path && mount -t tmpfs tmpfs $path
done
bridge=$(grep -ow docker0 /proc/net/dev || echo none)
dockerd --host="$DOCKER_HOST" --data-root="$PWD/data" --pidfile="$PWD/pid" --log-level=error \
    --bridge=$bridge --iptables=false --ip-forward=false --ip-masq=false &
read -r _ || kill $!
wait $!
"""


@contextmanager
def running_daemon() -> Iterator[dict[str, str]]:
    """Yield the environment for `docker`. The daemon stops when its standard input is closed."""
    with tempfile.TemporaryDirectory() as directory:
        socket = Path(directory, "docker.sock")
        environment = {
            "PATH": os.environ["PATH"],
            "DOCKER_HOST": f"unix://{socket}",
            "DOCKER_CONFIG": directory,
            "DOCKER_BUILDKIT": "0",  # Debian 12 has no buildx plugin.
        }
        unshare = ["unshare", "--mount", "--pid", "--fork", "--kill-child", "--mount-proc"]
        command = [*unshare, "sh", "-ec", _DAEMON]
        with subprocess.Popen(command, cwd=directory, env=environment, stdin=subprocess.PIPE):
            wait_until(socket.exists, "dockerd listens")
            yield environment
