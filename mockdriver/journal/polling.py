"""Identifies polling: the read-only calls that a CO repeats on a timer."""

from __future__ import annotations

from mockdriver.faults.targets import rpcs
from mockdriver.journal.entry import Entry

_WORDS = ("GetCapabilities", "PluginCapabilities", "Stats", "Capacity", "Health", "List", "Probe")

LOOKUP_RPCS = frozenset({"ControllerGetNodeInfo", "NodeGetInfo"})

POLLING_RPCS = frozenset(
    {
        *LOOKUP_RPCS,
        *("GetPluginInfo", "ControllerGetVolume", "GetSnapshot", "GetVolumeGroupSnapshot"),
        *(rpc for rpc in rpcs() if any(word in rpc for word in _WORDS)),
    }
)


def is_uneventful(call: Entry) -> bool:
    """Return whether a call succeeded in time, without a fault, a violation or a warning."""
    return call.code == "OK" and not (call.timed_out or call.faults or call.notes or call.warnings)
