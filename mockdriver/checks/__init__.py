"""Detects violations of the CSI spec's requirements for the CO, and records them in the journal.

Nothing in this package changes a response. The services decide what to reject.
"""
