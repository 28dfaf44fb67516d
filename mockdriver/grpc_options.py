"""The gRPC options that channels and servers share."""

METADATA_LIMIT = ("grpc.max_metadata_size", 16 << 20)
"""Matches grpc-go's limit on metadata, which includes the error message.

Above its default of 8 KiB, grpcio returns RESOURCE_EXHAUSTED, which a CO interprets as a full node.
"""

CHANNEL_OPTIONS = (
    METADATA_LIMIT,
    # By default, channels to one address share their connections, so a new channel would inherit
    # the reconnect backoff of a server that has since restarted.
    ("grpc.use_local_subchannel_pool", 1),
    # HTTP proxy variables in the environment are not meant for a driver, and requests can contain
    # secrets.
    ("grpc.enable_http_proxy", 0),
)
"""The options that every client adds its own limits and backoff to."""

_MAX_PENDING_CALLS = 1_000_000

QUEUE_LIMITS = (
    # By default, a server cancels calls in a burst of thousands.
    ("grpc.server.max_pending_requests", _MAX_PENDING_CALLS),
    ("grpc.server.max_pending_requests_hard_limit", _MAX_PENDING_CALLS),
    # By default, a server cancels a call after 30 s in its queue, whatever the deadline.
    ("grpc.server_max_unrequested_time_in_server", 2**31 - 1),
)
