"""Assemble and run the sidecar."""

from __future__ import annotations

import asyncio
import logging
from contextlib import AsyncExitStack
from dataclasses import dataclass
from pathlib import Path
from random import Random

from prometheus_client import CollectorRegistry

from mockdriver.endpoint import TcpAddress
from mockdriver.sidecar.attachments import Attachments
from mockdriver.sidecar.csi_plugin import CsiPlugin, open_channel
from mockdriver.sidecar.errors import ConfigurationError
from mockdriver.sidecar.events import Events
from mockdriver.sidecar.kubernetes import Kubernetes, connect
from mockdriver.sidecar.metrics_server import serve_metrics
from mockdriver.sidecar.proxy import Proxy
from mockdriver.sidecar.reconciler import Reconciler
from mockdriver.sidecar.triggers import CsiDrivers, CsiNodes
from mockdriver.sidecar.work_queue import WorkQueue

log = logging.getLogger(__name__)


@dataclass(frozen=True)
class Settings:
    """The options of `mockdriver node-info-sidecar`. Durations are in seconds."""

    csi_address: Path
    proxy_address: Path | None
    kubeconfig: str | None
    http_endpoint: TcpAddress | None
    timeout: float
    retry_interval_start: float
    retry_interval_max: float
    workers: int


class Controller:
    """Connects the informers, the work queue and the proxy."""

    def __init__(self, kubernetes: Kubernetes, plugin: CsiPlugin, settings: Settings) -> None:
        self._settings = settings
        self._attachments = Attachments(kubernetes, plugin.name, settings.timeout)
        self._events = Events(kubernetes, plugin.name)
        reconciler = Reconciler(kubernetes, plugin, self._attachments, self._events)
        self._queue = WorkQueue(
            reconciler.reconcile,
            settings.retry_interval_start,
            settings.retry_interval_max,
            Random(),
        )
        self._triggers = (
            CsiDrivers(kubernetes, plugin.name, self._queue),
            CsiNodes(kubernetes, plugin.name, self._queue, reconciler.snapshots),
        )
        self._refreshes: set[asyncio.Task[None]] = set()
        if settings.proxy_address is None:
            self._attachments.on_exhausted = self._queue.request_refresh

    async def run(self) -> None:
        async with asyncio.TaskGroup() as tasks:
            tasks.create_task(self._events.run())
            for informer in (self._attachments, *self._triggers):
                tasks.create_task(informer.run())
            for _ in range(self._settings.workers):
                tasks.create_task(self._queue.run_worker())

    def publishing(self, node_id: str, volume_id: str) -> None:
        for node in self._queue.names_of(node_id):
            self._attachments.record(node, volume_id)

    def exhausted(self, node_id: str) -> asyncio.Task[None]:
        task = asyncio.create_task(self._refresh(node_id))
        self._refreshes.add(task)  # the event loop keeps only a weak reference
        task.add_done_callback(self._refreshes.remove)
        return task

    async def _refresh(self, node_id: str) -> None:
        # Wait until CSINodes and CSIDrivers have been listed once. They supply the name of the node
        # with this ID, and the driver's refresh period.
        for informer in self._triggers:
            await informer.listed.wait()
        await asyncio.gather(*map(self._queue.refresh_now, self._queue.names_of(node_id)))


async def run(settings: Settings) -> None:
    """Run until cancelled. Raises ConfigurationError."""
    registry = CollectorRegistry()
    async with AsyncExitStack() as stack:
        if settings.http_endpoint is not None:
            stack.enter_context(serve_metrics(settings.http_endpoint, registry))
        kubernetes = await connect(settings.kubeconfig)
        channel = await stack.enter_async_context(open_channel(settings.csi_address))
        plugin = CsiPlugin(channel, settings.timeout, registry)
        log.info("Connecting to the CSI driver at %s", settings.csi_address)
        await plugin.wait_for_name()
        controller = Controller(kubernetes, plugin, settings)
        log.info("Processing node registrations of the driver %s", plugin.name)
        try:
            async with asyncio.TaskGroup() as tasks:
                if settings.proxy_address is not None:
                    tasks.create_task(Proxy(channel, controller).serve(settings.proxy_address))
                tasks.create_task(controller.run())
        except* ConfigurationError as errors:
            raise errors.exceptions[0] from None
