"""The requirements that the checks test, in the order of the report."""

from __future__ import annotations

from typing import Literal, NamedTuple


class Requirement(NamedTuple):
    """A rule that a driver must follow.

    `severity` is the status of the check if the driver violates the rule. `source` names the
    document or section that the rule comes from. It starts with "implied by" if the rule follows
    from that text but is not stated in it.
    """

    severity: Literal["fail", "warn"]
    text: str
    source: str


_LOOKUP = "CSI ControllerGetNodeInfo"
_NODE = "CSI NodeGetInfo"
_ERRORS = "CSI Error Scheme"
_TOPOLOGY = "CSI Topology"

DEFAULT = {
    "controller-service": Requirement(
        "fail", "The plugin advertises CONTROLLER_SERVICE", "CSI GetPluginCapabilities"
    ),
    "needs-controller": Requirement(
        "fail", "NODE_INFO_FROM_CONTROLLER requires GET_NODE_INFO", "CSI NodeGetCapabilities"
    ),
    "needs-publish": Requirement(
        "fail", "GET_NODE_INFO requires PUBLISH_UNPUBLISH_VOLUME", _LOOKUP
    ),
    "node-capability": Requirement(
        "warn", "Kubernetes uses the flow only with NODE_INFO_FROM_CONTROLLER", "KEP-6011"
    ),
    "node-id": Requirement("fail", "NodeGetInfo returns a node ID of 1 to 256 bytes", _NODE),
    "short-node-id": Requirement("warn", "The node ID fits the general size limit", _NODE),
    "same-node-id": Requirement(
        "fail", "controller_get_node_info does not change the node ID", f"implied by {_NODE}"
    ),
    "old-flow": Requirement(
        "warn",
        "Without controller_get_node_info, the node still reports its limit",
        f"implied by {_NODE}",
    ),
    "lookup": Requirement("fail", "ControllerGetNodeInfo succeeds for the node's ID", _LOOKUP),
    "idempotent": Requirement("fail", "A second lookup has the same limit and topology", _LOOKUP),
    "latency": Requirement(
        "warn", "A lookup fits in the 10 s allowed for correcting a limit", "implied by KEP-6011"
    ),
    "limit-sign": Requirement("fail", "max_volumes_per_node is not negative", _LOOKUP),
    "limit-range": Requirement(
        "warn", "The limit fits in an int32 and covers the listed volumes", "implied by KEP-6011"
    ),
    "topology-capability": Requirement(
        "fail", "A topology requires VOLUME_ACCESSIBILITY_CONSTRAINTS", _LOOKUP
    ),
    "topology-syntax": Requirement(
        "fail", "Topology keys and values are valid, and keys differ in more than case", _TOPOLOGY
    ),
    # The spec requires a single prefix. A violation is only a warning, because widely used
    # drivers report topology.kubernetes.io keys next to their own.
    "one-prefix": Requirement("warn", "All topology keys have the same prefix", _TOPOLOGY),
    "same-keys": Requirement("fail", "Both flows report the same topology keys", "KEP-6011"),
    "same-values": Requirement(
        "warn", "Both flows report the same topology values", "implied by KEP-6011"
    ),
    "volume-ids": Requirement(
        "fail", "Each listed volume ID is set and fits the size limit", "CSI Field Requirements"
    ),
    "no-duplicates": Requirement("warn", "No volume is listed twice", f"implied by {_LOOKUP}"),
    "empty-id": Requirement("fail", "An empty node ID returns INVALID_ARGUMENT", _ERRORS),
    "unknown-node": Requirement("fail", "An unknown node ID returns NOT_FOUND", _LOOKUP),
    "concurrent-lookups": Requirement(
        "fail", "An unknown node does not affect concurrent lookups", f"implied by {_LOOKUP}"
    ),
    "error-format": Requirement("warn", "Errors have a message and no details", _ERRORS),
}

ATTACH = {
    "test-volumes": Requirement(
        "fail", "A new volume can be created, published and unpublished", "CSI Controller Service"
    ),
    "same-volume-id": Requirement("fail", "A volume is listed by its published ID", _LOOKUP),
    "listed": Requirement(
        "warn", "A non-empty list includes every attached volume", f"implied by {_LOOKUP}"
    ),
    "limit-is-total": Requirement("fail", "Publishing a volume does not lower the limit", _LOOKUP),
    "unlisted": Requirement("fail", "Lookups right after an unpublish omit the volume", _LOOKUP),
}

FILL = {
    "limit-fits": Requirement(
        "fail", "The limit minus the listed volumes can be published", _LOOKUP
    ),
    "limit-tight": Requirement("warn", "One more volume is refused", f"implied by {_LOOKUP}"),
    "exhausted-code": Requirement(
        "fail", "A full node returns RESOURCE_EXHAUSTED", "CSI ControllerPublishVolume"
    ),
}

REQUIREMENTS = {
    **DEFAULT,
    **ATTACH,
    **FILL,
    "cleanup": Requirement("fail", "Every test volume is deleted", "CSI DeleteVolume"),
}
