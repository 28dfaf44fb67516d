"""Tests that run against a started or a connected driver. portable_test.go has the same in Go."""

import os
from urllib.request import ProxyHandler, build_opener

import pytest

PUBLISH, UNPUBLISH = "ControllerPublishVolume", "ControllerUnpublishVolume"
CONTROL = os.environ.get("E2E_CONTROL")


class App:
    """Forwards each method to an app of `apps.py`."""

    def __init__(self, name):
        self._url = f"{os.environ['E2E_APPS']}/{name}"

    def __getattr__(self, method):
        def call(argument=""):
            opener = build_opener(ProxyHandler({}))
            with opener.open(f"{self._url}/{method}", argument.encode()) as response:
                return response.read().decode()

        return call


@pytest.fixture
def driver(mockdriver_factory):
    if CONTROL:
        return mockdriver_factory.connect(CONTROL)
    return mockdriver_factory("scenario.yaml", serve_options=["--state", "state.db"])


@pytest.fixture
def app(driver, request):
    app = App(request.node.name.replace("test_", "python-"))
    app.volume = {"volume_id": app.create("" if CONTROL else driver.endpoint)}
    if not CONTROL:
        app.restart_controller = driver.restart
    return app


def test_eni(driver, app):
    node = driver.cloud.GetInstance(id="node-b")
    driver.cloud.attach("node-b", "by-hand")
    driver.cloud.AddNetworkInterface(instance="node-b", count=node.slots - node.slot_users - 1)
    app.start("node-b")
    driver.calls(PUBLISH, request=app.volume, code="RESOURCE_EXHAUSTED").wait(timeout_seconds=60)


def test_restart(driver, app):
    held = driver.hold(PUBLISH, request=app.volume, when="after")
    app.start("node-a")
    held.wait_for(1, timeout_seconds=60)
    app.restart_controller()
    driver.calls(PUBLISH, request=app.volume, code="OK").wait(timeout_seconds=60)
    app.ready()
    driver.verify_rules(preset="kubernetes")


def test_twice(driver, app):
    driver.fail(PUBLISH, request=app.volume, code="UNAVAILABLE", times=2)
    app.start("node-a")
    app.ready()
    driver.calls(PUBLISH, request=app.volume, code="UNAVAILABLE").expect(exactly=2)


def test_held(driver, app):
    app.start("node-a")
    app.ready()
    with driver.hold(UNPUBLISH, request=app.volume) as held:
        app.stop()
        held.wait_for(1, timeout_seconds=60)
        assert driver.cloud.GetDisk(id=app.volume["volume_id"]).instances == ["node-a"]
    driver.calls(UNPUBLISH, request=app.volume, code="OK").wait(timeout_seconds=60)
