"""Errors that end a node lookup."""

from __future__ import annotations


class LookupFailed(Exception):
    """The lookup cannot produce a correct result. The message goes into an Event."""


class StaleSnapshot(Exception):
    """The inputs changed during the lookup, so its result is discarded and it starts again."""


class ApiError(LookupFailed):
    """A Kubernetes API request failed. `status` is None if there was no HTTP response."""

    def __init__(self, status: int | None, message: str) -> None:
        super().__init__(message)
        self.status = status


class ConfigurationError(Exception):
    """The sidecar cannot run with the given options."""
