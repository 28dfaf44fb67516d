"""Identifiers that must differ between runs, even between runs with the same seed."""

from __future__ import annotations

import secrets


def unique_token() -> str:
    return secrets.token_hex(16)
