"""The journal, a bounded record of CSI calls, and the log output derived from it."""

from mockdriver.journal.entry import CloudCall, Entry
from mockdriver.journal.journal import Journal

__all__ = ["CloudCall", "Entry", "Journal"]
