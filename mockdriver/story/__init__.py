"""The `story` section of a scenario file.

Steps are validated against the control API, so this package sits above `control`. A server needs
only `mockdriver.scenario`, and `mockdriver.play` runs the steps.
"""
