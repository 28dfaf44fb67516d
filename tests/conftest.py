"""What tests of several rooms share: mockdriver as a process, and its log when a test fails."""

from __future__ import annotations

import os
import signal
from collections.abc import Generator, Iterator
from contextlib import ExitStack
from typing import Any, Protocol

import pytest
from hypothesis import HealthCheck, settings

from tests.seeds import examples
from tests.serving import RUNNING, Serving, serving

_SHOWN_CHARACTERS = 10_000

# A machine that stalls is no mistake of what is tested.
settings.register_profile(
    "stalls",
    deadline=None,
    max_examples=examples(100),
    suppress_health_check=[HealthCheck.too_slow],
)
settings.load_profile("stalls")


def pytest_configure() -> None:
    """Let programs that tests start be interrupted and hung up.

    A script that puts its commands into the background lets them ignore SIGINT, and `nohup` lets
    them ignore SIGHUP; what they start inherits that, but not a handler.
    """
    signal.signal(signal.SIGINT, signal.default_int_handler)
    if signal.getsignal(signal.SIGHUP) is signal.SIG_IGN:
        signal.signal(signal.SIGHUP, lambda *_: None)


def pytest_xdist_auto_num_workers() -> int:
    """Let there be one worker more than cores: tests wait for programs much of their time."""
    return (os.cpu_count() or 1) + 1


class Serve(Protocol):
    """Starts a server; see `tests.serving.serving` for what it takes."""

    def __call__(self, *flags: Any, **settings: Any) -> Serving: ...


@pytest.fixture
def serve() -> Iterator[Serve]:
    """Start servers that are killed when the test ends."""
    with ExitStack() as servers:

        def start(*flags: Any, **settings: Any) -> Serving:
            return servers.enter_context(serving(*flags, **settings))

        yield start


@pytest.hookimpl(wrapper=True)
def pytest_runtest_makereport(
    item: pytest.Item, call: pytest.CallInfo[None]
) -> Generator[None, pytest.TestReport, pytest.TestReport]:
    report = yield
    if report.failed:
        for server in RUNNING:
            log = server.log()[-_SHOWN_CHARACTERS:]
            report.sections.append((f"log of {server.process.args!r}", log))
    return report
