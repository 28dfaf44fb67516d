"""What the attacher suite assumes beyond KEP-6011."""

from __future__ import annotations

from collections.abc import Iterator
from contextlib import contextmanager

NOTE_PREFIX = "Beyond the KEP, the suite assumes that "

FLAGS_AND_RBAC = (
    "the attacher accepts csi-attacher's flags, and needs only the overlay's RBAC rules"
)
LOOKUP_TIMEOUT = "a lookup without a response ends after --timeout, or within a minute"
RETRY_DELAYS = "the first retry comes within five seconds, and the delay eventually triples"
CONCURRENT_ATTACHES = "a periodic lookup can overlap the attaches and detaches of its node"
LIVE_PERIOD = "a change of the CSIDriver's update period takes effect without a restart"
OWN_ATTACHMENTS = "only this driver's VolumeAttachments for this node make a volume CSI-managed"


@contextmanager
def assuming(assumption: str) -> Iterator[None]:
    """Name the assumption in a failure of this block, or of the test that this decorates."""
    try:
        yield
    except AssertionError as error:
        error.add_note(f"{NOTE_PREFIX}{assumption}.")
        raise
