"""The read-only checks, which run by default. They create and attach no volumes."""

from __future__ import annotations

from collections import Counter
from contextlib import suppress
from typing import Any, NamedTuple

from csi_spec import csi_pb2
from mockdriver.conformance.plugin import CallError, Plugin
from mockdriver.conformance.report import Report
from mockdriver.conformance.settings import MAX_NODE_ID_BYTES, Settings
from mockdriver.conformance.topology import check_topology

SLOW_LOOKUP_SECONDS = 10.0
_MAX_INT32 = 2**31 - 1
_CONTROLLER = csi_pb2.ControllerServiceCapability.RPC
_NODE = csi_pb2.NodeServiceCapability.RPC
_SERVICE = csi_pb2.PluginCapability.Service
_TOPOLOGY_CHECKS = ("topology-capability", "topology-syntax", "one-prefix")


class CannotCheck(Exception):
    """The driver is unreachable or does not implement KEP-6011."""


class NodeInfo(NamedTuple):
    limit: int
    topology: dict[str, str]
    volumes: frozenset[str] = frozenset()


class DefaultChecks:
    def __init__(
        self, settings: Settings, controller: Plugin, node: Plugin | None, report: Report
    ) -> None:
        self._settings = settings
        self._controller = controller
        self._node = node
        self._report = report
        self._show = controller.show
        self._topology_error = ""
        self.capabilities: set[int] = set()
        self.node_id = settings.node_id or ""

    def run(self) -> NodeInfo | None:
        """Run the checks, and return the node's info if a lookup succeeded. Raises CannotCheck."""
        has_flag = self._check_capabilities()
        node_side = self._check_node(self._node, has_flag=has_flag) if self._node else None
        if _CONTROLLER.GET_NODE_INFO not in self.capabilities:
            return None
        info = self.lookup() if self.node_id else None
        if info is not None:
            self._check_idempotency(info)
            if node_side is not None:
                self._compare_flows(node_side, info)
        self._check_empty_id()
        return info

    def lookup(self, check: str = "lookup") -> NodeInfo | None:
        """Call ControllerGetNodeInfo for the node and check the response.

        If the call fails, record a failure of the check named `check`, and return None.
        """
        report, now = self._report, self._controller.runtime.now
        start = now()
        try:
            response = self._controller.call_with_retries(
                "ControllerGetNodeInfo", node_id=self.node_id
            )
        except CallError as error:
            report.check(check, False, str(error))
            self.check_error_format(error)
            return None
        seconds = now() - start
        report.check("lookup", True, f"node_id {self._show.text(self.node_id)}")
        report.check("latency", seconds <= SLOW_LOOKUP_SECONDS, f"{seconds:.3f} s")
        ids = [volume.volume_id for volume in response.published_volumes]
        info = self._check_limit_and_topology("ControllerGetNodeInfo", response)
        info = info._replace(volumes=frozenset(ids))
        self._check_volumes(ids)
        fits = info.limit <= 0 or len(info.volumes) <= info.limit <= _MAX_INT32
        report.check("limit-range", fits, f"limit {info.limit}, {len(info.volumes)} listed")
        return info

    def unchecked_lookup(self) -> None:
        with suppress(CallError):
            self._controller.call("ControllerGetNodeInfo", node_id=self.node_id)

    def outcome(self, node_id: str) -> tuple[str, str]:
        """Look up an ID that should be rejected. Return the status code and a description."""
        try:
            self._controller.call_with_retries("ControllerGetNodeInfo", node_id=node_id)
            code = text = "OK"
            self._report.skip(["error-format"], "the driver returned no error")
        except CallError as error:
            self.check_error_format(error)
            code, text = error.code, str(error).removeprefix("ControllerGetNodeInfo: ")
        return code, f"node_id {self._show.text(node_id)}: {text}"

    def check_error_format(self, error: CallError) -> None:
        problems = [] if error.has_message else ["no message"]
        if error.has_details:
            problems.append("has details")
        observed = f"{error} ({', '.join(problems)})" if problems else str(error)
        self._report.check("error-format", not problems, observed)

    def _check_capabilities(self) -> bool:
        """Check the capabilities, and return whether the node has NODE_INFO_FROM_CONTROLLER."""
        report = self._report
        self.capabilities = _capabilities(self._controller, "ControllerGetCapabilities")
        has_lookup = _CONTROLLER.GET_NODE_INFO in self.capabilities
        has_flag = self._node is not None and (
            _NODE.NODE_INFO_FROM_CONTROLLER in _capabilities(self._node, "NodeGetCapabilities")
        )
        if not has_lookup and not has_flag:
            missing = " or NODE_INFO_FROM_CONTROLLER" if self._node else ""
            raise CannotCheck(
                f"the driver has no GET_NODE_INFO{missing} capability, so it lacks KEP-6011"
            )
        if self._node is None:
            checks = ("needs-controller", "node-capability", "node-id", "short-node-id")
            comparisons = ("same-node-id", "old-flow", "same-keys", "same-values")
            report.skip((*checks, *comparisons), "requires --node-endpoint")
        else:
            report.check("needs-controller", has_lookup, _presence("GET_NODE_INFO", has_lookup))
            observed = _presence("NODE_INFO_FROM_CONTROLLER", has_flag)
            report.check("node-capability", has_flag, observed)
        if has_lookup:
            publishes = _CONTROLLER.PUBLISH_UNPUBLISH_VOLUME in self.capabilities
            observed = _presence("PUBLISH_UNPUBLISH_VOLUME", publishes)
            report.check("needs-publish", publishes, observed)
        self._check_plugin_capabilities()
        return has_flag

    def _check_plugin_capabilities(self) -> None:
        try:
            response = self._controller.call_with_retries("GetPluginCapabilities")
        except CallError as error:
            self._report.check("controller-service", False, str(error))
            self._topology_error = str(error)
            return
        services = {item.service.type for item in response.capabilities}
        present = _SERVICE.CONTROLLER_SERVICE in services
        self._report.check("controller-service", present, _presence("CONTROLLER_SERVICE", present))
        if _SERVICE.VOLUME_ACCESSIBILITY_CONSTRAINTS not in services:
            self._topology_error = _presence("VOLUME_ACCESSIBILITY_CONSTRAINTS", False)

    def _check_node(self, node: Plugin, *, has_flag: bool) -> NodeInfo | None:
        """Check NodeGetInfo and record the node's ID.

        Return the limit and topology that the node reports without `controller_get_node_info`, or
        None if a call failed. `has_flag` is whether the node has NODE_INFO_FROM_CONTROLLER.
        """
        report, show = self._report, self._show
        try:
            # The spec allows `controller_get_node_info` only if the node has the capability.
            response = node.call_with_retries("NodeGetInfo", controller_get_node_info=has_flag)
        except CallError as error:
            report.check("node-id", False, str(error))
            self.check_error_format(error)
            return None
        self._check_node_id(response.node_id)
        if has_flag:
            first_id = response.node_id
            self._check_limit_and_topology("NodeGetInfo", response)
            try:
                response = node.call_with_retries("NodeGetInfo")
            except CallError as error:
                # A node without cloud credentials may be unable to report its topology.
                report.check("old-flow", False, str(error))
                checks = ("same-node-id", "same-keys", "same-values")
                report.skip(checks, "NodeGetInfo failed without controller_get_node_info")
                return None
            observed = f"{show.text(first_id)} with the flag, {show.text(response.node_id)} without"
            report.check("same-node-id", first_id == response.node_id, observed)
        else:
            report.skip(["same-node-id"], "requires NODE_INFO_FROM_CONTROLLER")
        return self._check_limit_and_topology("NodeGetInfo", response)

    def _check_node_id(self, node_id: str) -> None:
        size, limit = len(node_id.encode()), self._settings.max_id_bytes
        valid = 0 < size <= MAX_NODE_ID_BYTES
        self._report.check("node-id", valid, f"{self._show.text(node_id)}, {size} bytes")
        if valid:
            self.node_id = node_id
            self._report.check("short-node-id", size <= limit, f"{size} of {limit} bytes")
        else:
            self._report.skip(["short-node-id"], "the node ID is invalid")

    def _check_limit_and_topology(self, rpc: str, response: Any) -> NodeInfo:
        report = self._report
        info = NodeInfo(response.max_volumes_per_node, dict(response.accessible_topology.segments))
        if info.limit < 0 or rpc == "ControllerGetNodeInfo":
            report.check("limit-sign", info.limit >= 0, f"{rpc} reports {info.limit}")
        if info.topology:
            error = self._topology_error
            observed = error or _presence("VOLUME_ACCESSIBILITY_CONSTRAINTS", True)
            report.check("topology-capability", not error, observed)
            check_topology(info.topology, report, self._show)
        else:
            report.skip(_TOPOLOGY_CHECKS, "the driver reports no topology")
        return info

    def _check_volumes(self, ids: list[str]) -> None:
        report, show, limit = self._report, self._show, self._settings.max_id_bytes
        if not ids:
            report.skip(("volume-ids", "no-duplicates"), "published_volumes is empty")
            return
        invalid = next((id for id in ids if not 0 < len(id.encode()) <= limit), None)
        observed = show.items(ids)
        if invalid is not None:
            observed = f"{show.text(invalid)} has {len(invalid.encode())} bytes"
            observed += f"; expected 1 to {limit} (--max-id-bytes)"
        report.check("volume-ids", invalid is None, observed)
        repeated = [id for id, count in Counter(ids).items() if count > 1]
        report.check("no-duplicates", not repeated, f"repeated: {show.items(repeated)}")

    def _check_idempotency(self, first: NodeInfo) -> None:
        if (second := self.lookup("idempotent")) is None:
            return
        before, after = (
            f"limit {info.limit}, topology {self._show.segments(info.topology)}"
            for info in (first, second)
        )
        same = (first.limit, first.topology) == (second.limit, second.topology)
        self._report.check("idempotent", same, before if same else f"{before}; then {after}")

    def _compare_flows(self, node: NodeInfo, controller: NodeInfo) -> None:
        report, show = self._report, self._show
        # The limits may differ. NodeGetInfo subtracts non-CSI disks from the limit, whereas
        # ControllerGetNodeInfo lists them in `published_volumes` for the CO to subtract.
        observed = f"the node reports {node.limit}, the controller {controller.limit}"
        report.check("old-flow", node.limit or not controller.limit, observed)
        node_keys, controller_keys = node.topology.keys(), controller.topology.keys()
        observed = show.items(node_keys)
        if node_keys != controller_keys:
            observed = f"only on the node: {show.items(node_keys - controller_keys)}"
            observed += f"; only on the controller: {show.items(controller_keys - node_keys)}"
        report.check("same-keys", node_keys == controller_keys, observed)
        differences = [
            f"{key}: {node.topology[key]} on the node, {controller.topology[key]} on the controller"
            for key in node_keys & controller_keys
            if node.topology[key] != controller.topology[key]
        ]
        report.check("same-values", not differences, f"differences: {show.items(differences)}")

    def _check_empty_id(self) -> None:
        code, observed = self.outcome("")
        self._report.check("empty-id", code == "INVALID_ARGUMENT", observed)


def _capabilities(plugin: Plugin, rpc: str) -> set[int]:
    try:
        return {capability.rpc.type for capability in plugin.call_with_retries(rpc).capabilities}
    except CallError as error:
        raise CannotCheck(str(error)) from None


def _presence(capability: str, present: bool) -> str:
    return f"{capability} is {'present' if present else 'missing'}"
