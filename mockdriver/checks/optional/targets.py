"""Detects a target path that the CO removed instead of calling NodeUnpublishVolume."""

from __future__ import annotations

import os

from mockdriver.checks.steps import Step, Steps
from mockdriver.driver.context import DriverContext
from mockdriver.message_text import single_quoted


def is_missing(volume_id: str, step: Step, driver: DriverContext) -> bool:
    """Return whether a target that the driver published on this machine no longer exists."""
    table = driver.mounts.of_node(step.node_id)
    if step.path not in table.published or os.path.lexists(step.path):
        return False
    with table.lock:  # Look again, now that the driver itself cannot be removing the target.
        target = table.published.get(step.path)
        if target is None or target.volume_id != volume_id or os.path.lexists(step.path):
            return False
        # The result is None if the driver creates no files.
        return driver.targets.is_published(target.at(step.path)) is False


def blame(volume_id: str, step: Step, steps: Steps, call: int = 0) -> str:
    """Describe a missing target, unless the CO was told that it is not published.

    `call` is the sequence number of the request that is being checked, if there is one.
    """
    belief = steps.belief(volume_id, step)
    doubt = belief.doubt
    if belief.done or (doubt is not None and not doubt.refused and doubt.sequence != call):
        return (
            f"the target {single_quoted(step.path)} on node {single_quoted(step.node_id)} was "
            "removed while the volume was published there"
        )
    return ""
