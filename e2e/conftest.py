"""Fixtures and hooks for all e2e tests.

To use them in another test directory, copy this file's imports into that directory's conftest.py.
"""

import os
import signal

import pytest

from cluster.programs import KUBERNETES_VARIABLE
from cluster.signals import handle_termination_signals
from e2e.fixtures import (
    attacher,
    cluster,
    containers,
    driver,
    environment,
    namespace,
    node,
    nodes,
    provisioner,
    run,
)
from e2e.reporting import (
    pytest_runtest_makereport,
    pytest_sessionfinish,
    pytest_terminal_summary,
    pytest_testnodedown,
)
from e2e.running import start, work_directory

__all__ = [
    "attacher",
    "cluster",
    "containers",
    "driver",
    "environment",
    "namespace",
    "node",
    "nodes",
    "provisioner",
    "pytest_runtest_makereport",
    "pytest_sessionfinish",
    "pytest_terminal_summary",
    "pytest_testnodedown",
    "run",
    "start",
    "work_directory",
]

collect_ignore = [] if os.environ.get(KUBERNETES_VARIABLE) else ["released"]
"""The tests in `released` run only with the make variable KUBERNETES."""


@pytest.hookimpl(trylast=True)  # after pytest has installed its own sys.unraisablehook
def pytest_configure() -> None:
    """Handle termination signals, so that an interrupted run stops its processes."""
    handle_termination_signals()
    if signal.getsignal(signal.SIGHUP) is signal.SIG_IGN:
        # Under nohup, children would inherit the ignored SIGHUP, but some tests send it to them.
        # Installing a handler prevents that, because children do not inherit handlers.
        signal.signal(signal.SIGHUP, lambda *_: None)


def pytest_collection_modifyitems(items: list[pytest.Item]) -> None:
    """Run tests marked `early` first, and tests marked `slow` last.

    An `early` test starts something that takes minutes, such as a kubelet timeout, and a `slow`
    test checks the result. The other tests run in the meantime.
    """
    items.sort(key=_priority)


def _priority(item: pytest.Item) -> int:
    if item.get_closest_marker("early"):
        return 0
    return 2 if item.get_closest_marker("slow") else 1
