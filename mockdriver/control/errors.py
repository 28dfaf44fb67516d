"""Errors of the control API. Invalid requests raise `validation.errors.InvalidInput`."""

from __future__ import annotations

from mockdriver.deprecated import forward_names

forward_names(globals())


class ControlError(Exception):
    """The base class of control API errors."""


class NoSuchRpc(ControlError):
    """The control API has no such service or RPC, or this server does not serve it."""


class TooManyWaiting(ControlError):
    """Too many requests are blocked or streaming. One more could leave no thread for others."""


class AttachmentGone(ControlError):
    """The disk was detached while the call waited for the attachment."""


class CallNotFound(ControlError):
    """The journal has no call with this sequence number."""


class ScenarioRefused(ControlError):
    """The scenario is invalid. The message lists the validation errors."""


class SharedState(ControlError):
    """A session's request would affect the other tests that use the server."""


class StateNotSayable(ControlError):
    """The current state cannot be represented as a scenario file."""
