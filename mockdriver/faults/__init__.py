"""Fault injection: an ordered list of faults, and the barriers that hold calls."""
