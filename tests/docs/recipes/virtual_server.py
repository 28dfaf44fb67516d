"""An in-process server on a virtual clock, so that a CO's backoff and timeouts take no time."""

from __future__ import annotations

from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack, suppress
from functools import cache

from csi_spec import csi_pb2
from mockdriver.cli.serve import serve
from mockdriver.co.calling import CallResult
from mockdriver.mounts.contents import Contents
from mockdriver.mounts.targets import Targets
from mockdriver.runtime import VirtualRuntime
from mockdriver.scenario.build import build
from mockdriver.server.config import BIND, ServerConfig
from mockdriver.server.mock_server import DriverOverrides, make_server
from tests.driver.block_images import Images
from tests.driver.small_driver import METHODS, Aborted, Peer, request_class


class Stopped(Exception):
    """Ends a task that is still waiting when the test ends."""


class Tasks:
    """Runs functions in threads. The clock advances only while they and the test all wait."""

    def __init__(self):
        self.runtime = VirtualRuntime()
        self._stopped = self.runtime.event()
        self._pool = ThreadPoolExecutor(max_workers=1000)
        self._futures = []

    def start(self, function, *arguments):
        working = ExitStack()
        working.enter_context(self.runtime.working())

        def run():
            with working, suppress(Stopped):
                function(*arguments)

        self._futures.append(self._pool.submit(run))

    def sleep(self, seconds):
        if self.runtime.wait(self._stopped, self.runtime.now() + seconds):
            raise Stopped

    def close(self):
        """End all tasks, and raise any exception that one of them raised."""
        self._stopped.set()
        for future in self._futures:
            future.result()
        self._pool.shutdown()


class TimedPeer(Peer):
    """A client that hangs up when its call has been blocked for the timeout."""

    def __init__(self, tasks, timeout_seconds):
        super().__init__()
        self._tasks, self._timeout_seconds = tasks, timeout_seconds

    def add_callback(self, callback):
        is_added = super().add_callback(callback)
        self._tasks.start(self._time_out)
        return is_added

    def _time_out(self):
        with suppress(Stopped):
            self._tasks.sleep(self._timeout_seconds)
        self.hang_up()


@cache
def _parse(*options):
    config = ServerConfig(**serve.make_context("serve", list(options)).params)
    return config, config.load_scenario()


class VirtualServer:
    """Serves the control API on `endpoint`. `nodes` lists the nodes that would have a socket."""

    def __init__(self, tasks, directory):
        self.tasks, self.directory = tasks, directory
        self.endpoint = directory / "control.sock"
        self._server = None

    def start(self, options):
        """Start or restart with the options of `serve`. Image files stand in for bind mode."""
        self.close()
        config, loaded = _parse(*options)
        runtime = self.tasks.runtime
        overrides = DriverOverrides(
            node_info_reply=config.node_info_reply,
            switches=config.switches,
            targets=Targets(),
            contents=Images(self.directory) if config.node_mounts == BIND else Contents(),
        )
        cloud = build(loaded, runtime)
        self._server = make_server(loaded, cloud, runtime, overrides, end_process=self._crash)
        self._server.listen_for_control(self.endpoint)
        self._has_crashed = False
        self.nodes = loaded.instances if config.node_socket_dir else loaded.instances[:1]
        if config.node:
            self._server.state.join(config.node)
            self.nodes = [config.node]

    def _crash(self, fault, exit_code):
        self._has_crashed = True

    def call(self, rpc, fields, node, timeout_seconds):
        """Call a CSI RPC. A stream's response holds the parts that arrived, even after an error."""
        method = METHODS[rpc]
        handler = self._server.state.driver.handlers(node)[method.containing_service.name][rpc]
        body = request_class(rpc)(**fields).SerializeToString()
        peer = TimedPeer(self.tasks, timeout_seconds)
        response = getattr(csi_pb2, f"{rpc}Response")()
        if self._has_crashed:
            return CallResult("UNAVAILABLE", response)
        try:
            if method.server_streaming:
                handler(body, peer, lambda part: response.MergeFromString(part or b""))
            else:
                response.MergeFromString(handler(body, peer))
        except Aborted as error:
            return CallResult(error.code.name, response)
        return CallResult("OK", response)

    def close(self):
        if self._server:
            self._server.stop(0)
