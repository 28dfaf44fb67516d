"""The settings of an agent."""

from __future__ import annotations

from dataclasses import dataclass
from pathlib import Path

from mockdriver.endpoint import TcpAddress


@dataclass(frozen=True, kw_only=True)
class AgentConfig:
    """One field per option of `mockdriver agent`, which defines the defaults and the help."""

    controller: TcpAddress
    node: str
    endpoint: Path
    token_file: Path | None
    tls_ca: Path | None
    registration_dir: str | None
    csi_socket: str | None
    node_mounts: str
    volumes_dir: Path | None
    shared_volumes: bool
    health_address: TcpAddress | None
    log_format: str
