"""Finds orchestrator bugs by injecting faults: systematically in `explorer`, randomly in `chaos`.

Both are clients of the control API, and share the fault kinds in `kinds`.
"""
