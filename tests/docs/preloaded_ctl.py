"""Runs `mockdriver ctl` in milliseconds, for pages with hundreds of commands.

`preloaded_ctl.py serve SOCKET` imports the command once, and forks for each request.
`preloaded_ctl.py run SOCKET ARGUMENT...` sends its arguments, working directory, environment and
standard streams to that process, and exits with the command's status.
"""

import marshal
import os
import signal
import socket
import sys

_STREAMS = (0, 1, 2)


def serve(path):
    from mockdriver.cli import main  # noqa: PLC0415 - `run` must start quickly

    main.get_command(None, "ctl")
    signal.signal(signal.SIGCHLD, signal.SIG_IGN)
    with socket.create_server(path, family=socket.AF_UNIX) as listener:
        os.write(1, b"ctl is ready\n")
        while True:
            with listener.accept()[0] as connection:
                if os.fork() == 0:
                    os._exit(_respond(connection, main))


def _respond(connection, main):
    _, streams, _, _ = socket.recv_fds(connection, 1, len(_STREAMS))
    for received, stream in zip(streams, _STREAMS, strict=True):
        os.dup2(received, stream)
    arguments, directory, variables = marshal.load(connection.makefile("rb"))
    os.chdir(directory)
    os.environ.update(variables)
    try:
        main(arguments, prog_name="mockdriver")
    except SystemExit as ending:
        sys.stdout.flush()
        connection.sendall(bytes([ending.code or 0]))
    return 0


def run(path, *arguments):
    with socket.socket(socket.AF_UNIX) as connection:
        connection.connect(path)
        socket.send_fds(connection, [b"."], _STREAMS)
        directory = os.getcwd()  # noqa: PTH109 - pathlib is slow to import
        connection.sendall(marshal.dumps((arguments, directory, dict(os.environ))))
        status = connection.recv(1)
    sys.exit(status[0] if status else "ctl crashed")


if __name__ == "__main__":
    {"serve": serve, "run": run}[sys.argv[1]](*sys.argv[2:])
