"""The settings of a conformance run."""

from __future__ import annotations

from collections.abc import Mapping
from dataclasses import dataclass, field

from mockdriver.endpoint import Address

MAX_STRING_BYTES = 128
MAX_NODE_ID_BYTES = 256


@dataclass(frozen=True, slots=True)
class Settings:
    """Each field is an option of `mockdriver conformance`. Durations are in seconds."""

    controller_endpoint: Address
    node_endpoint: Address | None
    node_id: str | None
    unknown_node_id: str | None
    max_id_bytes: int
    timeout: float
    list_wait: float
    attach: bool
    fill: int | None
    volume_gib: int
    access_type: str
    parameters: Mapping[str, str]
    secrets: Mapping[str, str] = field(repr=False)
