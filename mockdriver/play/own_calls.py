"""Counts the cloud API calls of a background step, while other steps make calls too."""

from __future__ import annotations

from collections import Counter, defaultdict, deque
from collections.abc import Callable, Iterable
from typing import Any

from mockdriver.journal.journal import MAX_CAPACITY

_KEY_FIELDS = ("name", "volume_id", "node_id")


class OwnCalls:
    """Finds a background step's CSI calls in the journal, which records their cloud API calls.

    The journal does not say which step made a call. Calls with the same RPC and resources are
    therefore assigned to steps in the order in which they were sent.
    """

    def __init__(self, control: Callable[..., Any], after: int) -> None:
        """Start after the call with the sequence number `after`."""
        self._control = control
        self._after = after
        self._sent: dict[tuple[str, ...], deque[bool]] = defaultdict(deque)

    def on_send(self, requests: Iterable[Any], *, is_own: bool) -> None:
        """Record the requests that this step, or another one, is about to send."""
        for request in requests:
            rpc = request.DESCRIPTOR.name.removesuffix("Request")
            self._sent[rpc, *(getattr(request, name, "") for name in _KEY_FIELDS)].append(is_own)

    def cloud_calls(self) -> Counter[str] | None:
        """Return the number of calls by cloud API, or None if the journal lacks a CSI call."""
        listed = self._control("list_calls", filter={"after": self._after}, limit=MAX_CAPACITY)
        by_sender = Counter[tuple[int, str]]()
        for call in listed.calls:
            fields = dict(call.request.items())
            sent = self._sent[call.rpc, *(fields.get(name, "") for name in _KEY_FIELDS)]
            if sent and sent.popleft():
                # A batched cloud call appears in each CSI call that shared it, but counts once.
                shares = ((item.sent_by or call.sequence, item.api) for item in call.cloud_calls)
                by_sender |= Counter(shares)
        if any(True in sent for sent in list(self._sent.values())):
            return None
        return Counter(api for _, api in by_sender.elements())
