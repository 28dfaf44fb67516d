"""The input and output of a rule check."""

from __future__ import annotations

from collections.abc import Iterator
from typing import Any, NamedTuple

from mockdriver.journal.violations import Rule

Findings = Iterator[tuple[Rule, str]]
"""Broken rules, each with a description of the violation."""


class Call(NamedTuple):
    """A parsed request. `node_id` is the node that it names or arrived on, or empty."""

    rpc: str
    request: Any
    node_id: str
