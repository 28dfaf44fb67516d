"""Finds orchestrator bugs by injecting faults.

The `explorer` module injects them systematically, and the `chaos` module randomly. Both are clients
of the control API, and use the kinds of failure that the `kinds` module defines.
"""
