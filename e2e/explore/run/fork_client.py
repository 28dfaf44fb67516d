"""Run a module in fork_server.py: `python -I -S fork_client.py SOCKET MODULE [ARGUMENT...]`.

The module's process ends when this one does. Standard library only.
"""

import json
import os
import socket
import sys

if __name__ == "__main__":
    with socket.socket(socket.AF_UNIX) as server:
        server.connect(sys.argv[1])
        socket.send_fds(server, [b"\0"], [1, 2])
        server.sendall(json.dumps([sys.argv[2:], dict(os.environ)]).encode() + b"\n")
        code = server.recv(1)
    sys.exit(code[0] if code else f"{sys.argv[2]} was killed")
