"""The state of a running server and its persistence. Does not depend on the control API."""
