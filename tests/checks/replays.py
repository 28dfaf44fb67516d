"""Records calls with chosen results, for the tests of the CO rules."""

from tests.driver.small_driver import assert_ok

TIMEOUT = {"code": "DEADLINE_EXCEEDED", "when": "after"}
NOTHING = set(), set()


def new_volume(co, *rpcs):
    volume = co.volume_of(co.provision())
    succeed(co, volume, *rpcs)
    return volume


def succeed(co, volume, *rpcs):
    for rpc in rpcs:
        assert_ok(co.step(rpc, volume))


def fail(co, volume, rpc, **fault):
    co.inject(rpc, **fault)
    assert co.step(rpc, volume).code == fault["code"]
