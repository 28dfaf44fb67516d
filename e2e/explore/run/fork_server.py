"""Run modules in forks of one interpreter. The arguments are SOCKET and each MODULE.

Each run of a workload starts up to three commands, and importing their API clients takes more CPU
time than the cluster needs for the run. fork_client.py takes the place of such a command.
"""

from __future__ import annotations

import gc
import importlib
import json
import os
import socket
import socketserver
import sys
import threading
import traceback

_LAZY_IMPORTS = ("httpcore",)
"""httpx imports this when it creates its first client, which would happen in every fork."""


class _Server(socketserver.ForkingMixIn, socketserver.UnixStreamServer):
    pass


class _Command(socketserver.BaseRequestHandler):
    """Runs a module's `main` with the client's arguments, variables and output, in a fork."""

    def handle(self) -> None:
        _, outputs, _, _ = socket.recv_fds(self.request, 1, 2)
        for number, output in enumerate(outputs, start=1):
            os.dup2(output, number)
        sys.argv, variables = json.loads(self.request.makefile().readline())
        os.environ.clear()
        os.environ.update(variables)
        threading.Thread(target=self._exit_with_client, daemon=True).start()
        code = _run(sys.argv[0])
        sys.stdout.flush()
        sys.stderr.flush()
        self.request.sendall(bytes([code]))

    def _exit_with_client(self) -> None:
        self.request.recv(1)
        os._exit(1)


def _run(module: str) -> int:
    try:
        sys.modules[module].main()
    except SystemExit as exit:
        if isinstance(exit.code, int):
            return exit.code
        print(exit.code, file=sys.stderr)  # noqa: T201
        return 1
    except Exception:
        traceback.print_exc()
        return 1
    return 0


def main(path: str, *modules: str) -> None:
    for module in (*modules, *_LAZY_IMPORTS):
        importlib.import_module(module)
    gc.freeze()  # Otherwise, a collection in a fork copies the pages of all these objects.
    with _Server(path, _Command) as server:
        server.serve_forever()


if __name__ == "__main__":
    main(*sys.argv[1:])
