import asyncio
import selectors

import pytest


class VirtualTimeLoop(asyncio.SelectorEventLoop):
    """An event loop that advances its clock instead of sleeping."""

    def __init__(self):
        self.now = 0.0
        selector = selectors.SelectSelector()
        selector.select = self.advance
        super().__init__(selector)

    def advance(self, timeout):
        assert timeout is not None, "all tasks are blocked"
        self.now += timeout
        return []

    def time(self):
        return self.now


@pytest.fixture
def runner():
    with asyncio.Runner(loop_factory=VirtualTimeLoop) as runner:
        yield runner
