"""The checks that look up a node that does not exist, alone and among other lookups."""

from __future__ import annotations

from mockdriver.conformance.default_checks import DefaultChecks, NodeInfo
from mockdriver.conformance.plugin import ATTEMPTS, TRANSIENT, CallError, Plugin
from mockdriver.conformance.report import Report
from mockdriver.conformance.similar_ids import may_be_neighbor, similar_ids

_RPC = "ControllerGetNodeInfo"
_BURST_SIZE = 8
_BURSTS_FOR_VERDICT = 3


class UnknownNodeChecks:
    def __init__(self, checks: DefaultChecks, controller: Plugin, report: Report) -> None:
        self._checks = checks
        self._controller = controller
        self._report = report

    def check_alone(self, given_id: str | None) -> str | None:
        """Check the status code for an unknown node. Return an ID that was rejected, if any."""
        if given_id is None:
            return self._check_invented_ids()
        code, observed = self._checks.outcome(given_id)
        self._report.check("unknown-node", code == "NOT_FOUND", observed)
        return None if code == "OK" else given_id

    def _check_invented_ids(self) -> str | None:
        """Try IDs until one is neither malformed nor possibly another node's."""
        report, node_id = self._report, self._checks.node_id
        accepted = malformed = ""
        candidates = similar_ids(node_id)
        for candidate in candidates:
            code, observed = self._checks.outcome(candidate)
            if code == "INVALID_ARGUMENT":
                malformed = malformed or observed
            elif code == "OK":
                accepted = observed
                if not may_be_neighbor(node_id, candidate):
                    break
            else:
                report.check("unknown-node", code == "NOT_FOUND", observed)
                return candidate
        hint = "(if this ID exists or is malformed, pass --unknown-node-id)"
        if accepted:
            report.check("unknown-node", False, f"{accepted} {hint}")
            return None
        report.add("unknown-node", "warn", f"{malformed} {hint}")
        return candidates[0]

    def check_concurrently(self, unknown_id: str, expected: NodeInfo) -> None:
        """Check that a driver that batches lookups does not fail a whole batch for one bad ID.

        A transient error may also be throttling. It counts against the driver only if it repeatedly
        hits several lookups of a burst, and spares an equal burst without the unknown node.
        """
        report, node_id = self._report, self._checks.node_id
        clean = suspicious = failed = 0
        for _ in range(ATTEMPTS):
            self._controller.back_off(failed)
            errors = self._burst([node_id, unknown_id] * (_BURST_SIZE // 2), expected)
            permanent = [error for error in errors if error.code not in TRANSIENT]
            if len(errors) > 1 and not permanent:
                self._controller.back_off(failed)
                suspicious += not self._burst([node_id] * _BURST_SIZE, expected)
            if permanent or suspicious == _BURSTS_FOR_VERDICT:
                unknown = self._controller.show.text(unknown_id)
                observed = f"concurrently with node_id {unknown}: {(permanent or errors)[0]}"
                report.check("concurrent-lookups", False, observed)
                return
            failed += bool(errors)
            clean += not errors
            if clean == _BURSTS_FOR_VERDICT:
                report.check("concurrent-lookups", True, f"{clean} bursts of {_BURST_SIZE} lookups")
                return
        report.skip(["concurrent-lookups"], "the driver throttles concurrent lookups")

    def _burst(self, ids: list[str], expected: NodeInfo) -> list[CallError]:
        """Look up all IDs at once. Return the wrong responses, and the real node's errors."""
        errors = []
        futures = [self._controller.start(_RPC, node_id=id) for id in ids]
        for id, future in zip(ids, futures, strict=True):
            exists = id == self._checks.node_id
            try:
                response = self._controller.finish(_RPC, future)
            except CallError as error:
                if exists:
                    errors.append(error)
                continue
            actual = response.max_volumes_per_node, dict(response.accessible_topology.segments)
            if not exists:
                errors.append(CallError(_RPC, "OK", "the unknown node was found"))
            elif actual != (expected.limit, expected.topology):
                errors.append(CallError(_RPC, "OK", "the limit or the topology changed"))
        return errors
