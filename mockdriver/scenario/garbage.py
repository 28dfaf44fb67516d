"""Pauses the cyclic garbage collector while a scenario is loaded or exported."""

import gc
from collections.abc import Iterator
from contextlib import contextmanager

_MANY_OBJECTS = 50_000


@contextmanager
def collector_paused() -> Iterator[None]:
    """Postpone automatic collections until the end of the block.

    A large scenario allocates millions of objects that all stay alive. Collections that scan them
    again and again would free nothing, and take a fifth of the time.

    If blocks overlap in several threads, the pause ends with the block that began it.
    """
    if not gc.isenabled():
        yield
        return
    gc.disable()
    try:
        yield
    finally:
        # Python would resume with the young objects only, and keep replaced clouds for too long.
        new_objects, _, _ = gc.get_count()
        if new_objects > _MANY_OBJECTS:
            gc.collect()
        gc.enable()
