"""Lets code outside the driver follow its calls. A real driver needs nothing like this."""

from __future__ import annotations

from typing import Any

from google.protobuf.message import Message

from mockdriver.driver.context import DriverContext
from mockdriver.driver.in_flight import RpcContext
from mockdriver.journal import Entry


class CallObserver:
    """Receives each stage of each call. This base class ignores them."""

    def watch(self, driver: DriverContext) -> None:
        """Start to observe a new driver, which replaces the previous one."""

    def received(self, entry: Entry, request: Message) -> Any:
        """Observe a valid request. The result is passed to the later stages as `call`."""

    def starting(self, call: Any, caller: RpcContext) -> None:
        """Observe a call that has locked its volume or snapshot, before any fault applies."""

    def rejected(self, entry: Entry, error: Exception) -> None:
        """Observe the driver's own error, which a fault may replace."""

    def succeeded(self, entry: Entry, call: Any, response: Message, data: bytes) -> None:
        """Observe the response that the CO receives. `data` is its serialized form."""

    def failed(self, entry: Entry, call: Any, error: Exception, code: str) -> None:
        """Observe the error that the CO receives. `call` is None if the request was invalid."""
