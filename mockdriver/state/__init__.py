"""The state of a running server and its persistence. Works without the control API."""
