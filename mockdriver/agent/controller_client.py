"""An agent's connection to the controller."""

from __future__ import annotations

import re
import ssl
from collections.abc import Iterator
from contextlib import suppress
from pathlib import Path
from typing import Any

import grpc

from mockdriver.endpoint import TcpAddress
from mockdriver.grpc_options import CHANNEL_OPTIONS
from mockdriver.relay import relay_pb2 as pb
from mockdriver.relay.credentials import TokenFile, TokenFileError
from mockdriver.relay.protocol import KEEPALIVE, NODE_KEY
from mockdriver.relay.relay_pb2_grpc import AgentsStub
from mockdriver.server.config import OptionError, option_errors

_JOIN_TIMEOUT_SECONDS = 20
_LOOKUP_FAILED = re.compile(r"errors resolving|DNS resolution failed")

_OPTIONS = (
    *KEEPALIVE,
    ("grpc.enable_retries", 0),
    ("grpc.max_receive_message_length", -1),
    *CHANNEL_OPTIONS,
    ("grpc.initial_reconnect_backoff_ms", 200),
    ("grpc.max_reconnect_backoff_ms", 2_000),
    ("grpc.min_reconnect_backoff_ms", 10_000),  # Despite its name, this is the connect timeout.
    ("grpc.dns_min_time_between_resolutions_ms", 2_000),
)


class ControllerClient:
    def __init__(
        self,
        address: TcpAddress,
        node: str,
        token_file: Path | None = None,
        tls_ca: Path | None = None,
    ) -> None:
        """Load the credentials without connecting yet. Raises OptionError."""
        self.address = address
        self._node = node.encode(errors="replace")
        with option_errors("--token-file", TokenFileError):
            self._token_file = None if token_file is None else TokenFile(token_file)
        self._tls = None if tls_ca is None else _tls(tls_ca)
        self._connect()

    def join(self, request: pb.JoinRequest) -> pb.JoinResponse:
        try:
            return self._stub.Join(request, _JOIN_TIMEOUT_SECONDS, self._metadata())
        except grpc.RpcError as error:
            # After a failed DNS lookup, gRPC backs off for up to two minutes, and no option
            # shortens that delay. Replace the channel, so that the next attempt looks the name up
            # at once.
            if _LOOKUP_FAILED.match(error.details() or ""):
                previous = self._channel
                self._connect()
                previous.close()
            raise

    def relay(self, messages: Iterator[pb.AgentMessage], timeout_seconds: float) -> Any:
        """Return the stream of the controller's messages, which is also a grpc.Call."""
        # gRPC raises ValueError if `join` has just closed the channel in another thread. In that
        # case, retry on the new channel.
        with suppress(ValueError):
            return self._stub.Relay(messages, timeout_seconds, self._metadata())
        return self._stub.Relay(messages, timeout_seconds, self._metadata())

    def _connect(self) -> None:
        target = f"dns:///{self.address}"
        if self._tls is None:
            self._channel = grpc.insecure_channel(target, _OPTIONS)
        else:
            self._channel = grpc.secure_channel(target, self._tls, _OPTIONS)
        self._stub = AgentsStub(self._channel)

    def _metadata(self) -> tuple[tuple[str, str | bytes], ...]:
        node = (NODE_KEY, self._node)
        if self._token_file is None:
            return (node,)
        return node, ("authorization", f"Bearer {self._token_file.read()}")

    def close(self) -> None:
        self._channel.close()


def _tls(authority: Path) -> grpc.ChannelCredentials:
    try:
        # gRPC would report an invalid file only as a failure to connect.
        ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT).load_verify_locations(authority)
        return grpc.ssl_channel_credentials(authority.read_bytes())
    except OSError as error:
        raise OptionError("--tls-ca", f"{authority} must be a PEM certificate: {error}") from None
