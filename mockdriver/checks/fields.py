"""Rules that can be checked from one request and the driver's capabilities."""

from __future__ import annotations

from mockdriver.checks.steps import Call
from mockdriver.checks.told_capabilities import ToldCapabilities
from mockdriver.driver import capabilities as can
from mockdriver.journal.violations import Deviation, Finding, Findings, Hazard, Rule
from mockdriver.message_text import single_quoted

_GATED_FIELDS = {
    ("CreateVolume", "accessibility_requirements"): can.VOLUME_ACCESSIBILITY_CONSTRAINTS,
    ("CreateVolume", "mutable_parameters"): can.MODIFY_VOLUME,
    ("ControllerPublishVolume", "readonly"): can.PUBLISH_READONLY,
    ("GetCapacity", "accessible_topology"): can.VOLUME_ACCESSIBILITY_CONSTRAINTS,
    ("CreateSnapshot", "accessibility_requirements"): can.SNAPSHOT_ACCESSIBILITY_CONSTRAINTS,
    ("NodeStageVolume", "publish_context"): can.PUBLISH_UNPUBLISH_VOLUME,
    ("NodePublishVolume", "publish_context"): can.PUBLISH_UNPUBLISH_VOLUME,
    ("NodeGetInfo", "controller_get_node_info"): can.NODE_INFO_FROM_CONTROLLER,
}
"""Fields that the CO may set only if the plugin has a capability."""

_REQUIRED_BUT_TOLERATED = {
    "ControllerModifyVolume": "mutable_parameters",
    "DeleteVolumeGroupSnapshot": "snapshot_ids",
    "GetVolumeGroupSnapshot": "snapshot_ids",
}
"""Required fields that csi-sanity omits. The driver records a violation but accepts the call."""


def check(call: Call, capabilities: ToldCapabilities) -> Findings:
    required = _REQUIRED_BUT_TOLERATED.get(call.rpc)
    if required is not None and not getattr(call.request, required):
        yield Finding(Rule.REQUIRED_FIELD, f"{required} is required but empty")
    for field, value in call.request.ListFields():
        name = field.name
        capability = _GATED_FIELDS.get((call.rpc, name))
        if capability is not None and capability in capabilities.off:
            detail = f"{name} is set, but the capability {capability} is off"
            yield Finding(Rule.CAPABILITY, detail)
        elif name.endswith("_path") and not value.startswith("/"):
            finding = Finding(Rule.ABSOLUTE_PATH, f"{name} {single_quoted(value)} is not absolute")
            may_be_relative = (call.rpc, name) == ("NodeExpandVolume", "volume_path")
            yield finding.as_warning(Hazard.UNUSABLE_PATH) if may_be_relative else finding
        elif name == "accessibility_requirements" and not (value.requisite or value.preferred):
            detail = f"{name} has neither requisite nor preferred topologies"
            yield Finding(Rule.EMPTY_TOPOLOGY, detail)
        elif name == "reason" and not call.node_id:
            yield Finding(Rule.FIELD_VALUE, "reason must not be set without node_id")
        elif name == "max_entries" and value < 0:
            yield Finding(Rule.FIELD_VALUE, f"{name} must not be negative, got {value}")
        elif name == "capacity_range" and min(value.required_bytes, value.limit_bytes) < 0:
            yield Finding(Rule.FIELD_VALUE, f"{name} must not have a negative bound")
    if call.rpc == "GetCapacity":
        for index, item in enumerate(call.request.volume_capabilities):
            if not item.access_mode.mode:
                detail = f"volume_capabilities[{index}].access_mode.mode is required but UNKNOWN"
                yield Finding(Rule.REQUIRED_FIELD, detail, Deviation.UNKNOWN_CAPACITY_MODE)
                break
