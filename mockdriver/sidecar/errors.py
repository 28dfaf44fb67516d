"""The sidecar's errors.

A "lookup" is one attempt to call ControllerGetNodeInfo for a node and update the node's CSINode.
"""

from __future__ import annotations

from http import HTTPStatus


class LookupFailed(Exception):
    """The lookup cannot produce a correct result. The message goes into an Event."""


class StaleSnapshot(Exception):
    """The CSINode changed, or VolumeAttachment events were lost, so the lookup must start again."""


class ApiError(LookupFailed):
    """A Kubernetes API request failed. `status` is None if there was no HTTP response."""

    def __init__(self, status: int | None, message: str, retry_after: float = 0) -> None:
        super().__init__(message)
        self.status = status
        self.retry_after = retry_after
        """The seconds to wait before the next request, or 0 if the server requested no delay."""

    @property
    def transient(self) -> bool:
        """Whether the API server is busy or unreachable, or the credentials have expired."""
        return (
            self.status is None
            or self.status in (HTTPStatus.UNAUTHORIZED, HTTPStatus.TOO_MANY_REQUESTS)
            or self.status >= HTTPStatus.INTERNAL_SERVER_ERROR
        )


class ConfigurationError(Exception):
    """The sidecar cannot run with the given options."""
