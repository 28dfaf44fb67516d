"""The `story` section of a scenario file.

This package is separate from `mockdriver.scenario` because it imports `mockdriver.control` to
validate steps against the control API. A server does not need it, and `mockdriver.play` runs the
steps.
"""
