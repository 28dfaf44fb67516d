"""The applications of the tests in `portable`. Both languages control them through HTTP."""

import sys
import threading
from concurrent.futures import ThreadPoolExecutor
from contextlib import contextmanager
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from pathlib import Path

from mockdriver.endpoint import parse_endpoint
from mockdriver.testing import CsiError, CsiStubs
from tests.go.go_commands import copy_example, output_of

CASES = Path(__file__).parent / "portable"
PARALLEL_CASES = ("eni", "twice", "held")
MOUNT = {"mount": {}, "access_mode": {"mode": "SINGLE_NODE_WRITER"}}


@contextmanager
def serving_apps(new_app):
    """Yield a URL at which a POST to /NAME/METHOD calls a method of the app `new_app(NAME)`."""
    apps = {}

    class Handler(BaseHTTPRequestHandler):
        def do_POST(self):
            _, name, method = self.path.split("/")
            arguments = self.rfile.read(int(self.headers["Content-Length"])).decode().split()
            if name not in apps:
                apps[name] = new_app(name)
            result = getattr(apps[name], method)(*arguments)
            self.send_response(200)
            self.end_headers()
            self.wfile.write((result or "").encode())

    with ThreadingHTTPServer(("127.0.0.1", 0), Handler) as server:
        threading.Thread(target=server.serve_forever, args=[0.01]).start()
        try:
            yield f"http://127.0.0.1:{server.server_port}"
        finally:
            server.shutdown()


def case_runner(language, directory):
    """Return a function that runs some cases, each in its own process, which must all pass."""
    copy_example(directory, CASES)
    if language == "go":
        output_of(directory, "go", "test", "-vet=off", "-c", "-o", "cases")

    def run_one(name, variables):
        if language == "go":
            output = output_of(
                directory, "./cases", "-test.v", f"-test.run=Portable/{name}", **variables
            )
            assert f"--- PASS: TestPortable/{name}" in output
        else:
            pytest = (sys.executable, "-m", "pytest", "-p", "no:hypothesispytest")
            output_of(
                directory, *pytest, "--mockdriver-strict", f"cases.py::test_{name}", **variables
            )

    def run(names, **variables):
        with ThreadPoolExecutor() as pool:
            list(pool.map(lambda name: run_one(name, variables), names))

    return run


class CsiApp:
    """An app without a cluster. It makes the calls of an attacher, and retries UNAVAILABLE."""

    def __init__(self, name, stack, server=None):
        self._name, self._stack, self._server = name, stack, server
        self._worker = stack.enter_context(ThreadPoolExecutor(1))
        self._ended = threading.Event()

    def create(self, endpoint=None):
        stubs = CsiStubs(parse_endpoint(endpoint or self._server.endpoint), dict)
        self._stack.callback(stubs.close)
        self._stack.callback(self._ended.set)
        self._controller = stubs.controller
        created = self._controller.CreateVolume(name=self._name, volume_capabilities=[MOUNT])
        self._request = {"volume_id": created.volume.volume_id}
        return created.volume.volume_id

    def start(self, node):
        self._request["node_id"] = node
        publish = self._controller.ControllerPublishVolume
        self._attached = self._worker.submit(self._retry, publish, volume_capability=MOUNT)

    def ready(self):
        self._attached.result(60)

    def stop(self):
        self._worker.submit(self._retry, self._controller.ControllerUnpublishVolume)

    def restart_controller(self):
        self._server.restart()

    def _retry(self, rpc, **fields):
        while not self._ended.wait(0.05):
            try:
                rpc(**self._request, **fields)
            except CsiError as error:
                if error.code.name != "UNAVAILABLE":
                    raise
            else:
                return
