"""Detects violations of the rules that CSI puts on the CO, and notes them in the journal.

Nothing in this package changes a response. The services decide what to reject.
"""
