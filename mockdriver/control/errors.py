"""What the control API itself refuses, as typed errors; the cloud and the driver have their own.

A request that makes no sense is InvalidInput, of `scenario.mistakes`.
"""

from __future__ import annotations


class ControlError(Exception):
    """Base of what the control API refuses."""


class NoSuchRpc(ControlError):
    """The control API has no such service or RPC, or it is not served here."""


class TooManyWaiting(ControlError):
    """So many calls wait or watch that one more could keep others from being answered."""


class AttachmentGone(ControlError):
    """Somebody detached the disk while this call waited for it."""


class CallNotFound(ControlError):
    """The record has no call of this number: it is forgotten, or is still to come."""


class ScenarioRefused(ControlError):
    """A scenario with mistakes cannot be loaded; the text tells all of them."""


class StateNotSayable(ControlError):
    """The state is more than a scenario file can say, or has what none can say."""
