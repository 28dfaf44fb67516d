"""Check that the sidecars keep another controller's finalizers, labels and annotations.

The API proxy acts as that controller; see tools/go/api-proxy/other_controller.go.
"""

from __future__ import annotations

from collections.abc import Iterable, Mapping

from e2e.explore.run.run_record import report_problem

KIND = "foreign-metadata"
LATE_KIND = "late-metadata"
KINDS = (KIND, LATE_KIND)

FAULT = f"objects:1:{KIND}"
"""Adds the metadata before any sidecar sees an object."""

KEY_PREFIX = "other-controller.example.com/"


def late_faults(sidecars: Iterable[str]) -> list[str]:
    """Return the faults that add metadata just before each write of a sidecar."""
    return [f"{name}:1:{LATE_KIND}" for name in sidecars]


def report_losses(losses: Mapping[str, str]) -> None:
    """`losses` maps SIDECAR/KIND/FIELD to the request that removed the metadata."""
    for subject, request in losses.items():
        field = subject.rpartition("/")[2]
        report_problem(
            f"lost-metadata/{subject}",
            f"{request} removed another controller's {field}; see api-proxy.log",
        )
