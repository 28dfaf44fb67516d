"""The input and output of a rule check."""

from __future__ import annotations

from collections.abc import Iterator
from typing import Any, NamedTuple

from mockdriver.journal.violations import Finding

Findings = Iterator[Finding]


class Call(NamedTuple):
    """A parsed request. `node_id` comes from the request or the socket, and can be empty."""

    rpc: str
    request: Any
    node_id: str
    sequence: int
