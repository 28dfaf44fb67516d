"""Server-streaming RPCs.

A streaming call goes through the same pipeline as a unary call. The journal and faults see one
response, which is split into parts (the messages of the stream) only when it is sent.
"""

from __future__ import annotations

from collections.abc import Callable, Iterator
from itertools import islice
from typing import Any

from google.protobuf.message import Message

MAX_BLOCKS = 10_000
"""The maximum number of blocks in one streamed message, to stay far below gRPC's 4 MiB limit."""

Send = Callable[[bytes | None], None]
"""Sends one part of a response. None ends the stream."""

StreamHandler = Callable[[bytes, Any, Send], None]


class Stream:
    """Wraps a call's gRPC context, and sends the response in parts of `max_results` blocks."""

    def __init__(self, context: Any, send: Send, request: Callable[[], Any]) -> None:
        self._context = context
        self._send = send
        self._request = request
        self._sent = 0

    def __getattr__(self, name: str) -> Any:
        return getattr(self._context, name)

    def begin(self, response: Message) -> None:
        """Send only the first part, so that a fault can interrupt the stream after it."""
        self._send_parts(response, 1)

    def finish(self, response: Message) -> None:
        self._send_parts(response, None)
        self._send(None)

    def _send_parts(self, response: Message, until: int | None) -> None:
        for part in islice(self._parts(response), self._sent, until):
            self._send(part.SerializeToString())
            self._sent += 1

    def _parts(self, response: Any) -> Iterator[Message]:
        request = self._request()
        blocks, start = response.block_metadata, request.starting_offset
        if start > 0:  # A `reply` fault sets the same blocks for every offset.
            blocks = [item for item in blocks if item.byte_offset + item.size_bytes > start]
        part_size = min(request.max_results or MAX_BLOCKS, MAX_BLOCKS)
        for first in range(0, max(1, len(blocks)), part_size):
            yield type(response)(
                block_metadata_type=response.block_metadata_type,
                volume_capacity_bytes=response.volume_capacity_bytes,
                block_metadata=blocks[first : first + part_size],
            )


def streaming(
    handle: Callable[[bytes, Any], bytes], request_type: type[Any], response_type: type[Message]
) -> StreamHandler:
    """Turn a handler that returns the whole response into a streaming handler."""

    def stream(body: bytes, context: Any, send: Send) -> None:
        peer = Stream(context, send, lambda: request_type.FromString(body))
        peer.finish(response_type.FromString(handle(body, peer)))

    # This attribute makes gRPC pass a `send` callback instead of expecting a generator. A fault
    # needs the callback to send the first part from inside `handle` and then fail the call.
    stream.experimental_non_blocking = True  # type: ignore[attr-defined]
    return stream
