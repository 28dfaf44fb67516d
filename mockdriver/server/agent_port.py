"""Configures the TCP port that agents connect to (`--agents`)."""

from __future__ import annotations

import ssl
from pathlib import Path

import grpc

from mockdriver.endpoint import TcpAddress, is_loopback
from mockdriver.kube.api import KubeApi, KubeApiError
from mockdriver.relay.credentials import (
    Authenticator,
    ServiceAccountTokens,
    SharedToken,
    TokenFile,
    TokenFileError,
)
from mockdriver.relay.protocol import KEEPALIVE
from mockdriver.relay.service import SERVICE, AgentsService
from mockdriver.runtime import WallRuntime
from mockdriver.server.config import BIND, OptionError, ServerConfig, option_errors
from mockdriver.server.mock_server import MockServer
from mockdriver.server.router import Router
from mockdriver.server.sockets import TcpServer


class AgentPort:
    def __init__(self, address: TcpAddress, config: ServerConfig) -> None:
        """Load the credentials, but do not listen yet. Raises OptionError."""
        self._address = address
        self._authenticator = _authenticator(address, config)
        self._shared_volumes = config.node_mounts == BIND
        self._tls = None
        if config.agent_tls_cert is not None and config.agent_tls_key is not None:
            self._tls = _tls(config.agent_tls_cert, config.agent_tls_key)

    def open(self, server: MockServer) -> None:
        """Start listening. Raises EndpointError."""
        service = AgentsService(
            server.state, self._authenticator, shared_volumes=self._shared_volumes
        )
        router = Router(server.threads)
        router.add(SERVICE, service.methods(), server.threads.agents)
        server.add(TcpServer(self._address, router, self._tls, KEEPALIVE))


def _authenticator(address: TcpAddress, config: ServerConfig) -> Authenticator:
    if config.agent_token_file is not None:
        if config.agent_service_account is not None:
            raise OptionError("--agent-token-file", "it conflicts with --agent-service-account")
        with option_errors("--agent-token-file", TokenFileError):
            return SharedToken(TokenFile(config.agent_token_file))
    if config.agent_service_account is not None:
        with option_errors("--agent-service-account", KubeApiError):
            return ServiceAccountTokens(KubeApi(), WallRuntime(), config.agent_service_account)
    if not is_loopback(address.host):
        raise OptionError(
            "--agents",
            f"{address} is not a loopback address, so it requires --agent-token-file or "
            "--agent-service-account",
        )
    return Authenticator()


def _tls(certificate: Path, key: Path) -> grpc.ServerCredentials:
    try:
        # gRPC would report an invalid pair only as a failure to bind.
        ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER).load_cert_chain(certificate, key, password="")
        return grpc.ssl_server_credentials([(key.read_bytes(), certificate.read_bytes())])
    except OSError as error:
        raise OptionError(
            "--agent-tls-cert",
            f"{certificate} and {key} must be a PEM certificate and its unencrypted key: {error}",
        ) from None
