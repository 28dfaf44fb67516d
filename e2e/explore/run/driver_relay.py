"""Forward a Unix socket to the driver. The arguments are SOCKET and DRIVER_SOCKET.

To the sidecars, the exit of this process is an exit of the driver. The driver itself keeps running,
because `mockdriver explore` needs its journal and its faults.
"""

from __future__ import annotations

import socket
import sys
import time
from pathlib import Path

from cluster.forwarding import forward

NAME = "driver-relay"
SOCKET = "relay.sock"

OUTAGE_SECONDS = 2
"""How long the socket refuses connections after a restart."""


def main(path: str, driver: str) -> None:
    def connect(_: socket.socket) -> socket.socket:
        upstream = socket.socket(socket.AF_UNIX)
        upstream.connect(driver)
        return upstream

    if Path(path).exists():
        time.sleep(OUTAGE_SECONDS)
        Path(path).unlink()
    with socket.socket(socket.AF_UNIX) as listener:
        listener.bind(path)
        listener.listen()
        forward(listener, connect).join()


if __name__ == "__main__":
    main(*sys.argv[1:])
