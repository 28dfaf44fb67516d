"""Other triggers after a failure"""

from contextlib import nullcontext
from itertools import product

import pytest

from cluster.api import revision
from e2e.kep_6011.attacher.assumptions import RETRY_DELAYS, assuming
from e2e.kep_6011.attacher.harness import LOOKUP, PERIOD, PUBLISH, RESOURCE_EXHAUSTED

FAILURES = ("error", "timeout", "conflict", "write")
NEW_COUNT = 9


def node_after_failure(kep, trigger, failure):
    """Return a registered node, for which this trigger's lookup or write has failed."""
    kep.create_csi_driver(PERIOD)
    node = kep.new_node() if trigger == "registration" else kep.upgraded_node()
    timeout = "10s" if failure == "timeout" else "10m"
    with kep.denied("csinodes", "update", "patch") if failure == "write" else nullcontext():
        kep.start_attacher("--retry-interval-max=2s", timeout=timeout)
        fail_lookup(kep, node, trigger, failure)
    with assuming(RETRY_DELAYS):
        kep.wait_for_entry(node)
    kep.pause()  # for the attacher's caches
    return node


def fail_lookup(kep, node, trigger, failure):
    if trigger in ("reactive", "reregistration"):
        # Fail right after a periodic lookup, so that no refresh is due that could hide the effect.
        # Skip the first one, which may still be busy taking over the kubelet's entry.
        lookups = kep.calls(LOOKUP, code="OK")
        kep.wait("two periodic lookups", lambda: lookups.count >= 2, extra_seconds=PERIOD)
    result = {"code": "INTERNAL"} if failure == "error" else {"reply": {"max_volumes_per_node": 99}}
    with kep.faults.hold(LOOKUP, times=1, **result) as lookup:
        cause_lookup(kep, node, trigger)
        kep.wait_until_held(lookup)
        if failure == "timeout":
            kep.wait_for_lookup_timeout()
        elif failure == "conflict":
            node.touch()
    if failure == "write":
        kep.pause()


def cause_lookup(kep, node, trigger):
    if trigger == "reactive":
        kep.faults.add(PUBLISH, code="RESOURCE_EXHAUSTED", times=1)
        kep.start_attach("vol-1", node)
    elif trigger != "periodic":
        node.unregister()
        node.register()


def change_limit(kep):
    kep.faults.add(LOOKUP, reply={"max_volumes_per_node": NEW_COUNT, "published_volumes": []})


@pytest.mark.parametrize(
    ("trigger", "failure"),
    [*product(["registration", "reactive", "periodic"], FAILURES), ("reregistration", "error")],
)
def test_periodic_refresh_recovers(kep, trigger, failure):
    """Periodic refreshes go on after a failed registration or refresh."""
    node = node_after_failure(kep, trigger, failure)
    lookups = kep.calls(LOOKUP, code="OK")
    before = lookups.count
    # This lookup could be a retry, so only a later one gets the new limit.
    kep.wait("a periodic lookup after the failure", lambda: lookups.count > before)

    change_limit(kep)

    kep.wait_for_count(node, NEW_COUNT)


@pytest.mark.parametrize(("trigger", "failure"), [*product(["registration", "periodic"], FAILURES)])
def test_reactive_refresh_recovers(kep, trigger, failure):
    """RESOURCE_EXHAUSTED causes a refresh after a failed registration or periodic refresh."""
    node = node_after_failure(kep, trigger, failure)
    change_limit(kep)

    kep.faults.add(PUBLISH, code="RESOURCE_EXHAUSTED")
    failed = kep.wait_for_error_code(kep.start_attach("vol-1", node), RESOURCE_EXHAUSTED)

    # A periodic refresh would write the same count, but after the error.
    assert node.count() == NEW_COUNT, "no refresh preceded the error"
    assert revision(node.first_version_with(NEW_COUNT)) < revision(failed), "the error came first"


@pytest.mark.parametrize(("trigger", "failure"), [*product(["periodic", "reactive"], FAILURES)])
def test_registration_recovers(kep, trigger, failure):
    """A driver can register again after a failed refresh."""
    node = node_after_failure(kep, trigger, failure)

    node.unregister()
    change_limit(kep)
    node.register()

    kep.wait_for_count(node, NEW_COUNT)
