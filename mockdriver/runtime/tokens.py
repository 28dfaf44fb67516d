"""Tokens and secrets, which must differ between runs, even between runs with the same seed.

No simulated behavior may depend on them.
"""

from __future__ import annotations

import secrets


def unique_token() -> str:
    return secrets.token_hex(16)


def new_secret() -> bytes:
    return secrets.token_bytes(32)
