"""The pytest plugin with which `make e2e` builds what the selected tests need, and nothing else."""

from __future__ import annotations

import pytest

from cluster.prepare import Parts, cluster_parts, prepare
from cluster.programs import Programs
from cluster.signals import handle_termination_signals

_BY_FIXTURE = {
    "run": Parts.HOLLOW_NODES,
    "containers": Parts.REAL_NODES,
    "start": Parts.HOLLOW_NODES | Parts.REAL_NODES | Parts.MANIFESTS,
}


def pytest_collection_finish(session: pytest.Session) -> None:
    parts = Parts(0)
    for item in session.items:
        parts |= _needed_parts(item)
    if not parts or session.config.option.collectonly:
        return
    try:
        programs = Programs.from_environment()
        if Parts.REAL_NODES in parts and Parts.REAL_NODES not in cluster_parts(programs):
            parts = Parts.HOLLOW_NODES  # The tests that need more are skipped.
        prepare(programs, parts, tools=["grpcurl"] if Parts.MANIFESTS in parts else [])
    except SystemExit as error:
        pytest.exit(str(error), pytest.ExitCode.USAGE_ERROR)
    handle_termination_signals()  # The build has replaced the handlers.


def _needed_parts(item: pytest.Item) -> Parts:
    has_real_nodes = item.get_closest_marker("real")
    parts = Parts.REAL_NODES if has_real_nodes else Parts(0)
    if item.path.parent.name == "deployment":
        parts |= Parts.MANIFESTS | Parts.EARLIER_RELEASES
    for name in getattr(item, "fixturenames", ()):
        parts |= _BY_FIXTURE.get(name, Parts(0))
    return parts
