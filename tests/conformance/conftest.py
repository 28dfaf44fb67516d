from contextlib import ExitStack

import pytest

from mockdriver.conformance import plugin
from tests.conformance.stub_driver import StubDriver


@pytest.fixture(autouse=True)
def _short_waits(monkeypatch):
    monkeypatch.setattr(plugin, "_BACKOFF_SECONDS", (0,) * plugin.ATTEMPTS)
    monkeypatch.setenv("MOCKDRIVER_LIST_WAIT", "10ms")


@pytest.fixture
def stub(tmp_path_factory):
    """Yield a function that starts a `StubDriver` and sets its `endpoint` to the socket address."""
    with ExitStack() as stack:

        def start(**overrides):
            driver = StubDriver(**overrides)
            path = tmp_path_factory.mktemp("stub") / "csi.sock"
            driver.endpoint = stack.enter_context(driver.listening(path))
            return driver

        yield start
