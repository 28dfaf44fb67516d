"""Identifies the CSI fields and values that must not be logged or matched."""

from __future__ import annotations

from google.protobuf.descriptor import FieldDescriptor

from csi_spec import csi_pb2

SERVICE_ACCOUNT_TOKENS = "csi.storage.k8s.io/serviceAccount.tokens"
"""A volume_context key whose value is secret, although the field is not marked as secret."""

STRIPPED = "***stripped***"
"""Replaces a secret value in logs and messages."""


def is_secret(field: FieldDescriptor) -> bool:
    """Return whether the field has the `csi_secret` option, which forbids logging its value."""
    return bool(field.GetOptions().Extensions[csi_pb2.csi_secret])


def redact_mount_flag(flag: str) -> str:
    """Strip everything after the first `=`. CSI allows credentials in mount flags."""
    name, equals, _ = flag.partition("=")
    return f"{name}={STRIPPED}" if equals else flag
