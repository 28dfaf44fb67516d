"""Select Kubernetes' csimock specs, and count them by the driver that they reached."""

from __future__ import annotations

from collections.abc import Sequence

from e2e.ginkgo import Result, summary

SKIPPED = {
    "csiNodeExpandSecret=on": "it compares the value of a secret, which mockdriver redacts",
    "CSI Mock volume snapshot": "the snapshotter's manifest always pulls its image",
    "CSI Mock when kubelet restart": "it stops the kubelet over SSH",
    "CSI Mock selinux": "the nodes have no SELinux",
    "CSI Mock Node Volume Health": "the CSIVolumeHealth feature gate is off",
}
"""The specs that never run, and the reasons."""

EMBEDDED = (
    "CSI Mock fsgroup as mount option",
    "CSI Mock node info from controller",
    "CSI Mock volume node stage.* (final|ephemeral|transient) error",
    "storage capacity exhausted",
    "CSI Volume expansion",
    "Expansion with recovery.*recovery",
    r"\] MutableCSINodeAllocatableCount",
)
"""The specs that run only with --embedded. The summary goes by what a spec deployed instead."""

_DRIVERS = {
    "deploying csi mock proxy": "Kubernetes' embedded mock, through the relay",
    "deploying csi mock driver": "mockdriver",
}
"""The driver that a spec reaches after each of these steps."""
_NO_DRIVER = "no driver"


def report(results: Sequence[Result]) -> str:
    lines = [f"not run: {name}: {reason}" for name, reason in SKIPPED.items()]
    lines.append("A stand-in replaced node-driver-registrar.")
    for driver in (_NO_DRIVER, *_DRIVERS.values()):
        if reached := [result for result in results if _driver_of(result) == driver]:
            lines += [f"\nSpecs with {driver}:", summary(reached)]
    return "\n".join(lines)


def _driver_of(result: Result) -> str:
    return next((name for step, name in _DRIVERS.items() if step in result.steps), _NO_DRIVER)
