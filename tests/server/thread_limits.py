"""A runtime that can run out of threads, and a scenario that holds calls."""

from __future__ import annotations

from collections.abc import Callable

from mockdriver.runtime import Thread, WallRuntime

DISKS = ", ".join(f"{{id: vol-{n}}}" for n in range(10))
HELD = f"""
scenario: held
cloud: {{instances: [{{id: i-1}}], disks: [{DISKS}], transitions: {{attach: held}}}}
"""


class ThreadLimitedRuntime(WallRuntime):
    """A runtime that can start only `threads_left` more threads."""

    threads_left = 1_000

    def start(self, target: Callable[[], None], name: str) -> Thread:
        if self.threads_left == 0:
            raise RuntimeError("can't start new thread")
        self.threads_left -= 1
        return super().start(target, name)
