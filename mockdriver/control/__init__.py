"""The control API, `mockdriver.control.v1`, which inspects and changes a running server.

This module imports nothing, because clients need only the messages in `mockdriver.control.v1`.
"""
