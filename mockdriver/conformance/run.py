"""Runs the checks in order, and deletes the test volumes even after an error or an interrupt."""

from __future__ import annotations

from collections.abc import Callable
from contextlib import ExitStack, closing

from csi_spec import csi_pb2
from mockdriver.conformance.attach_checks import AttachChecks
from mockdriver.conformance.default_checks import CannotCheck, DefaultChecks, NodeInfo
from mockdriver.conformance.plugin import Interrupted, Plugin
from mockdriver.conformance.redaction import Redactor
from mockdriver.conformance.report import Report
from mockdriver.conformance.requirements import ATTACH, FILL, REQUIREMENTS
from mockdriver.conformance.settings import Settings
from mockdriver.conformance.unknown_node_checks import UnknownNodeChecks
from mockdriver.conformance.volumes import Volumes
from mockdriver.endpoint import Address
from mockdriver.runtime import Runtime

_CAPABILITY = csi_pb2.ControllerServiceCapability.RPC


class Run:
    """One conformance run against a driver. `notify` receives progress messages.

    `interrupts` returns how many times the user has interrupted the run. The first interrupt ends
    the checks, and the second abandons the cleanup of the test volumes.
    """

    def __init__(
        self,
        settings: Settings,
        runtime: Runtime,
        notify: Callable[[str], None],
        interrupts: Callable[[], int],
    ) -> None:
        self._settings = settings
        self._runtime = runtime
        self._notify = notify
        self._interrupts = interrupts
        self._show = Redactor(settings.secrets.values())
        self._report = Report()
        self._cleaning = False

    def execute(self) -> Report:
        settings, report = self._settings, self._report
        if not settings.fill:
            report.skip(FILL, "requires --fill")
            if not settings.attach:
                report.skip((*ATTACH, "cleanup"), "requires --attach")
        with ExitStack() as stack:
            controller = self._connect(stack, settings.controller_endpoint)
            node = self._connect(stack, settings.node_endpoint) if settings.node_endpoint else None
            checks = DefaultChecks(settings, controller, node, report)
            try:
                self._check(checks, controller)
                has_lookup = _CAPABILITY.GET_NODE_INFO in checks.capabilities
                reason = "requires a successful lookup" if has_lookup else "requires GET_NODE_INFO"
            except CannotCheck as error:
                report.error = reason = str(error)
            except Interrupted:
                reason = "interrupted"
        report.skip(REQUIREMENTS, reason)
        return report

    def _check(self, checks: DefaultChecks, controller: Plugin) -> None:
        settings, report = self._settings, self._report
        idle = checks.run()
        if _CAPABILITY.GET_NODE_INFO not in checks.capabilities:
            return
        unknown_node = UnknownNodeChecks(checks, controller, report)
        unknown_id = unknown_node.check_alone(settings.unknown_node_id)
        if idle is None:
            return
        if settings.attach or settings.fill:
            self._attach(checks, controller, idle)
        if unknown_id is None:
            report.skip(["concurrent-lookups"], "requires an ID that the driver rejects")
        else:
            # This comes last, because its bursts can use up the driver's rate limit.
            unknown_node.check_concurrently(unknown_id, idle)

    def _connect(self, stack: ExitStack, address: Address) -> Plugin:
        plugin = Plugin(address, self._settings.timeout, self._show, self._runtime, self._stopped)
        return stack.enter_context(closing(plugin))

    def _stopped(self) -> bool:
        return self._interrupts() >= (2 if self._cleaning else 1)

    def _attach(self, checks: DefaultChecks, controller: Plugin, idle: NodeInfo) -> None:
        """Run the checks that attach volumes, and then delete the test volumes.

        `idle` is the node's information from before any test volume was attached.
        """
        settings, report = self._settings, self._report
        if obstacle := _obstacle(checks.capabilities, idle):
            report.skip((*ATTACH, *FILL, "cleanup"), obstacle)
            return
        amount = f"up to {settings.fill} volumes" if settings.fill else "one volume"
        self._notify(
            f"Node {self._show.text(checks.node_id)} must be idle: this run attaches {amount} of "
            f"{settings.volume_gib} GiB to it, and nothing else may attach or detach volumes."
        )
        can_list = _CAPABILITY.LIST_VOLUMES in checks.capabilities
        volumes = Volumes(
            settings, controller, checks.node_id, idle, self._notify, can_list=can_list
        )
        try:
            AttachChecks(checks, volumes, idle, report, controller).run(
                settings.fill, settings.list_wait
            )
        finally:
            self._cleaning = True
            if self._interrupts():
                self._notify("Interrupted. Deleting the test volumes; interrupt again to give up.")
            volumes.clean_up(report)
            self._cleaning = False


def _obstacle(capabilities: set[int], idle: NodeInfo) -> str:
    """Return why no volume can be attached, or an empty string."""
    for needed in (_CAPABILITY.CREATE_DELETE_VOLUME, _CAPABILITY.PUBLISH_UNPUBLISH_VOLUME):
        if needed not in capabilities:
            return f"requires {_CAPABILITY.Type.Name(needed)}"
    if 0 < idle.limit <= len(idle.volumes):
        return f"the node is full: limit {idle.limit}, {len(idle.volumes)} listed"
    return ""
