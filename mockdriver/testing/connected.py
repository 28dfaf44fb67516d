"""One test's use of a server that it did not start, and that other tests may share."""

from __future__ import annotations

import re
from pathlib import Path
from typing import Any, NoReturn

from mockdriver.client import ControlClient
from mockdriver.client.control_client import DEADLINE_SECONDS
from mockdriver.client.session import Session
from mockdriver.client.warning_reporter import WarningReporter
from mockdriver.testing.driver import Driver
from mockdriver.testing.options import ScenarioSource
from mockdriver.testing.process import ServerProcess

_RESTART_NOTICE = (
    "the server restarted without --state, so this test's earlier faults were not checked, and "
    "earlier sequence numbers now belong to other calls"
)


def connect(
    endpoint: str | Path, *, strict: bool | None = None, reconnect_seconds: float = 60
) -> Driver:
    """Use a running server, such as a deployed driver, for one test.

    `endpoint` is the address of its control API, such as "tcp://127.0.0.1:9000". The driver sees
    only later calls. The end of a `with` block, or `stop()`, removes the faults, disks, attachments
    and network interfaces that it added. If the server restarts, requests wait for it for
    `reconnect_seconds`. Raises ControlError if the server is unreachable or too old.
    """
    if re.fullmatch(r"[^/]+:\d+", str(endpoint)):
        endpoint = f"tcp://{endpoint}"
    return ConnectedDriver(Session(endpoint, reconnect_seconds), strict)


class NotStarted(LookupError, AttributeError):
    """A member needs the process. Debuggers and `hasattr` expect an AttributeError."""


def _unavailable(name: str) -> Any:
    def refuse(*_: object, **__: object) -> NoReturn:
        raise NotStarted(
            f"`{name}` needs a driver that the test has started; a connected driver has only the "
            "control API, and no process or CSI socket"
        )

    return refuse


class _NoProcess(ServerProcess):
    def __init__(self) -> None:
        """Create no directory."""

    def _remove(self) -> None:
        pass


class ConnectedDriver(Driver, _NoProcess):
    """A driver that has a session instead of a process."""

    kill = _unavailable("kill")
    wait = _unavailable("wait")
    restart = _unavailable("restart")
    channel = _unavailable("channel")
    clear_log = forget_log = _unavailable("clear_log")
    csi = property(_unavailable("csi"))
    log = property(_unavailable("log"))
    pid = property(_unavailable("pid"))
    socket = property(_unavailable("socket"))
    endpoint = property(_unavailable("endpoint"))
    node_sockets = property(_unavailable("node_sockets"))
    dashboard_url = property(_unavailable("dashboard_url"))
    exit_code = None

    def __init__(self, session: Session, strict: bool | None) -> None:
        self._session = session
        super().__init__(ScenarioSource(), {"strict": strict})

    @property
    def control_endpoint(self) -> str:
        return self._session.endpoint

    def __repr__(self) -> str:
        return f"<mockdriver at {self.control_endpoint}>"

    def _new_client(self, deadline_seconds: float = DEADLINE_SECONDS) -> ControlClient:
        client = super()._new_client(deadline_seconds)
        self._session.join(client._connection)
        return client

    def _query_unfired(self, *, added_only: bool = False) -> list[str]:
        if self._session.is_closed:
            return []
        with self._new_client() as control:
            if control._has_forgotten(self._session.run_id):
                control.warnings.notify([_RESTART_NOTICE])
            return list(control.faults.CheckFaults().warnings)

    def _start(self) -> None:
        pass

    def _shut_down(self) -> None:
        if not self._session.is_closed:
            WarningReporter(self._strict).check(self._session.close())
