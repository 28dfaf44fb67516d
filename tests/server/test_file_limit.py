"""The server raises its limit on open files."""

import resource

from mockdriver.server import assembly


def test_limit_is_raised_on_a_system_that_refuses_an_unlimited_one(monkeypatch):
    limits = [(256, resource.RLIM_INFINITY)]

    def set_as_macos_does(_, new):
        if new[0] == resource.RLIM_INFINITY:
            raise ValueError("current limit exceeds maximum limit")
        limits.append(new)

    monkeypatch.setattr(resource, "getrlimit", lambda _: limits[-1])
    monkeypatch.setattr(resource, "setrlimit", set_as_macos_does)
    assembly._raise_descriptor_limit()

    assert limits[-1] == (10_240, resource.RLIM_INFINITY)
