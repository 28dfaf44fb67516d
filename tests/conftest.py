"""Shared test configuration: the `serve` fixture, test selection and failure reports."""

from __future__ import annotations

import gc
import os
import signal
import subprocess
from collections.abc import Generator, Iterator
from contextlib import ExitStack
from functools import cache
from multiprocessing import forkserver
from types import SimpleNamespace
from typing import Any, Protocol

import pytest
from hypothesis import HealthCheck, settings

from tests.extended import mark_extended
from tests.forking import ForkedProcess
from tests.seeds import examples
from tests.serving import RUNNING, ServerHandle, serving
from tools import prerequisites

_LOG_TAIL_CHARACTERS = 10_000
_MAX_WORKERS = 16
"""Limits the memory use in a container that sees all cores of a large host."""

# By default, pytest shows the values of a failed assertion only in test modules.
pytest.register_assert_rewrite(
    "tests.driver.publish_cycle", "tests.driver.random_calls", "tests.scenario.export_machine"
)

# A slow or busy machine must not fail a property test.
settings.register_profile(
    "no-deadline",
    deadline=None,
    max_examples=examples(100),
    suppress_health_check=[HealthCheck.too_slow],
)
settings.load_profile("no-deadline")


def pytest_configure(config: pytest.Config) -> None:
    """A bare `pytest` runs the tests of `make test`."""
    is_bare = config.args_source is config.ArgsSource.TESTPATHS and not config.option.keyword
    if is_bare and not config.option.markexpr:
        config.option.markexpr = "not extended"
    _restore_signals()


def _restore_signals() -> None:
    """Make sure that child processes do not ignore SIGINT or SIGHUP.

    A shell's background jobs ignore SIGINT, and `nohup` ignores SIGHUP. Children inherit an ignored
    signal but not a handler, so a handler here gives child processes the default behavior.
    """
    signal.signal(signal.SIGINT, signal.default_int_handler)
    if signal.getsignal(signal.SIGHUP) is signal.SIG_IGN:
        signal.signal(signal.SIGHUP, lambda *_: None)


def pytest_xdist_auto_num_workers() -> int:
    """Use two more workers than there are cores, because tests often wait for subprocesses."""
    cores = len(os.sched_getaffinity(0)) if hasattr(os, "sched_getaffinity") else os.cpu_count()
    return min((cores or 1) + 2, _MAX_WORKERS)


@pytest.hookimpl(wrapper=True)
def pytest_collection() -> Generator[None, object, object]:
    """Exempt the modules and the collected tests from garbage collection, which would scan them.

    Afterwards, collect less often. A test's servers would otherwise be scanned many times.
    """
    gc.disable()
    try:
        return (yield)
    finally:
        gc.freeze()
        gc.set_threshold(20_000)
        gc.enable()


@pytest.hookimpl(tryfirst=True)  # before `-m` selects by marker
def pytest_collection_modifyitems(items: list[pytest.Item]) -> None:
    mark_extended(items)


@pytest.hookimpl(tryfirst=True)  # before any fixture
def pytest_runtest_setup(item: pytest.Item) -> None:
    """Skip a test that lacks a prerequisite. pytest's summary has one line for each reason."""
    for marker in item.iter_markers():
        if marker.name in prerequisites.BY_MARKER and (reason := _unavailable_reason(marker.name)):
            if prerequisites.all_are_required():
                pytest.fail(f"{prerequisites.REQUIRE_ALL} is set, but it {reason}", pytrace=False)
            pytest.skip(f"each {marker.name} test {reason}")


@cache
def _unavailable_reason(marker: str) -> str | None:
    return prerequisites.BY_MARKER[marker].unavailable_reason()


@pytest.fixture(autouse=True, scope="session")
def _start_fork_server() -> None:
    forkserver.ensure_running()  # before a test can change the environment that it inherits


@pytest.fixture
def forked_drivers() -> Iterator[None]:
    """Make `mockdriver.testing` fork its servers, which saves half a second for each start."""
    with pytest.MonkeyPatch.context() as patch:
        forking = SimpleNamespace(Popen=ForkedProcess, PIPE=subprocess.PIPE)
        patch.setattr("mockdriver.testing.process.subprocess", forking)
        yield


class Serve(Protocol):
    """Starts a server. See `tests.serving.serving` for the arguments."""

    def __call__(self, *flags: Any, **settings: Any) -> ServerHandle: ...


@pytest.fixture
def serve() -> Iterator[Serve]:
    """Start servers that are killed when the test ends."""
    with ExitStack() as servers:

        def start(*flags: Any, **settings: Any) -> ServerHandle:
            return servers.enter_context(serving(*flags, **settings))

        yield start


@pytest.hookimpl(wrapper=True)
def pytest_runtest_makereport(
    item: pytest.Item, call: pytest.CallInfo[None]
) -> Generator[None, pytest.TestReport, pytest.TestReport]:
    """Show server logs for a failed test, and mockdriver's warnings only for a failed test.

    Many tests provoke warnings on purpose. Strict mode has already seen them at this point.
    """
    report = yield
    if report.passed:
        vars(report).pop("mockdriver_warnings", None)
    if report.failed:
        for server in RUNNING:
            log = server.log()[-_LOG_TAIL_CHARACTERS:]
            report.sections.append((f"log of {server.process.args!r}", log))
    return report
