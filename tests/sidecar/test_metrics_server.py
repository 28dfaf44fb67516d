import errno
import socket
from contextlib import closing
from http.client import HTTPConnection

import pytest
from prometheus_client import CollectorRegistry

from mockdriver.cli.node_info_sidecar import _host_and_port
from mockdriver.endpoint import TcpAddress
from mockdriver.sidecar.errors import ConfigurationError
from mockdriver.sidecar.metrics_server import serve_metrics


def probe(host, port):
    with closing(HTTPConnection(host, port)) as connection:
        connection.request("GET", "/healthz")
        return connection.getresponse().status


@pytest.mark.parametrize("endpoint", [":0", "[::]:0"])
def test_wildcard_host_serves_both_ip_families(endpoint):
    try:
        socket.create_server(("::1", 0), family=socket.AF_INET6).close()
    except OSError:
        pytest.skip("this host has no IPv6 loopback address")
    with serve_metrics(_host_and_port(endpoint), CollectorRegistry()) as port:
        assert (probe("127.0.0.1", port), probe("::1", port)) == (200, 200)


def test_empty_host_works_on_a_kernel_without_ipv6(monkeypatch):
    class Ipv4Socket(socket.socket):
        def __init__(self, family=socket.AF_INET, *arguments, **options):
            if family == socket.AF_INET6:
                raise OSError(errno.EAFNOSUPPORT, "Address family not supported by protocol")
            super().__init__(family, *arguments, **options)

    monkeypatch.setattr(socket, "socket", Ipv4Socket)
    with serve_metrics(_host_and_port(":0"), CollectorRegistry()) as port:
        assert probe("127.0.0.1", port) == 200


def test_port_in_use_is_reported():
    with socket.create_server(("127.0.0.1", 0)) as other:
        address = TcpAddress(*other.getsockname())
        with (
            pytest.raises(ConfigurationError, match=f"--http-endpoint {address}: Address already"),
            serve_metrics(address, CollectorRegistry()),
        ):
            pass
