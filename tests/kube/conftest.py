"""A fake API server on loopback, and the in-cluster configuration that points to it."""

import json
import ssl
from http.server import BaseHTTPRequestHandler, HTTPServer
from threading import Thread

import pytest

from mockdriver.kube import api as kube_api
from tests.agent.certificates import self_signed


class Handler(BaseHTTPRequestHandler):
    def do_GET(self):
        self.send_response(200 if self.path in self.server.objects else 404)
        self.end_headers()
        self.wfile.write(json.dumps(self.server.objects.get(self.path)).encode())

    def do_POST(self):
        self.server.writes.append(json.loads(self.rfile.read(int(self.headers["Content-Length"]))))
        self.do_GET()

    def do_PATCH(self):
        self.do_POST()


@pytest.fixture
def api(tmp_path, monkeypatch):
    tls = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    tls.load_cert_chain(*self_signed(tmp_path / "ca"))
    (tmp_path / "token").write_text("controller")
    (tmp_path / "namespace").write_text("ns")
    with HTTPServer(("127.0.0.1", 0), Handler) as server:
        server.socket = tls.wrap_socket(server.socket, server_side=True)
        server.objects, server.writes = {}, []
        monkeypatch.setattr(kube_api, "SERVICE_ACCOUNT", tmp_path)
        monkeypatch.setenv("KUBERNETES_SERVICE_HOST", "127.0.0.1")
        monkeypatch.setenv("KUBERNETES_SERVICE_PORT", str(server.server_port))
        Thread(target=server.serve_forever, args=[0.01]).start()
        yield server
        server.shutdown()
