"""Generates unpredictable secrets that a server shares with its users.

They do not derive from the seed, so no simulated behavior may depend on them.
"""

from __future__ import annotations

import secrets


def new_secret() -> bytes:
    return secrets.token_bytes(32)
