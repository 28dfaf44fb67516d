"""The only package that uses the system's clock, locks, threads and randomness.

All other code receives a `Runtime` from the code that assembles the server:

* `WallRuntime` uses real time. `mockdriver serve` runs on it.
* `VirtualRuntime` skips ahead to the next deadline when all work is waiting. Stories run on it.

Race tests use a third implementation, in `tests/seeded_runtime.py`.
"""

from mockdriver.runtime.contract import Event, Lock, Runtime, Thread
from mockdriver.runtime.virtual import VirtualRuntime
from mockdriver.runtime.wall import WallRuntime

__all__ = [
    "Event",
    "Lock",
    "Runtime",
    "Thread",
    "VirtualRuntime",
    "WallRuntime",
]
