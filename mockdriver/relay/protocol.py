"""Constants and serializers that agents and the controller share."""

from __future__ import annotations

from typing import Any, get_type_hints

from pydantic import ConfigDict, TypeAdapter

from mockdriver.mounts.targets import Target, Targets

NODE_KEY = "mockdriver-node-bin"

CSI_STATUS_KEY = "mockdriver-csi-status"
"""A trailing metadata key. If present, the error is the CSI call's own, not a relay failure."""

KEEPALIVE = (
    # Both sides notice a lost connection within 15 seconds while a call is in flight.
    ("grpc.keepalive_time_ms", 5_000),
    ("grpc.keepalive_timeout_ms", 10_000),
    ("grpc.http2.ping_timeout_ms", 10_000),
    ("grpc.http2.max_pings_without_data", 0),
    ("grpc.http2.max_ping_strikes", 0),
)

_JSON = ConfigDict(ser_json_bytes="hex", val_json_bytes="hex", defer_build=True)

TARGET = TypeAdapter(Target, config=_JSON)

RESULTS: dict[str, TypeAdapter[Any]] = {
    name: TypeAdapter(get_type_hints(method)["return"], config=_JSON)
    for name, method in vars(Targets).items()
    if not name.startswith("_")
}
"""The operations that an agent performs, each with the serializer for its return value."""
