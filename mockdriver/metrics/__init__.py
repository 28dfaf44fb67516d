"""Prometheus metrics. Requires the `metrics` extra."""
