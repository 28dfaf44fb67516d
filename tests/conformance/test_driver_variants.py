"""Drivers that behave as real ones do get the right verdict, whether they are lawful or broken."""

import re
import time
from threading import Event, Lock

import pytest

from tests.conformance.stub_driver import Refuse, StubDriver, check, refuse, reply, volumes

RPCS = [name for name in vars(StubDriver) if name[0].isupper()]
THROTTLED = ["RESOURCE_EXHAUSTED", "UNAVAILABLE", "ABORTED"]


def statuses(result):
    return {line["status"] for line in result.checks.values()}


def listing(view):
    """Return a lookup that lists `view(attached)` instead of the attached volumes."""

    def respond(call):
        return call.normal() | {"published_volumes": volumes(*view(set(call.driver.attached)))}

    return respond


def delayed(clock, delay, merge):
    """Return a view that merges the current state with the state `delay` before it changed."""
    old = latest = None
    changed_at = 0

    def view(attached):
        nonlocal old, latest, changed_at
        now = clock()
        if attached != latest:
            old, latest, changed_at = attached if latest is None else latest, attached, now
        return merge(old, attached) if now < changed_at + delay else attached

    return view


def cached(clock, lifetime):
    value, expiry = None, -1

    def view(attached):
        nonlocal value, expiry
        if (now := clock()) >= expiry:
            value, expiry = attached, now + lifetime
        return value

    return view


def reads():
    return iter(range(10**6)).__next__


LAGS = {
    "both": (lambda old, new: old, {"listed": "warn", "unlisted": "fail"}),
    "unpublish": (set.union, {"unlisted": "fail"}),
    # CSI has a MUST only for the unpublish.
    "publish": (set.intersection, {"listed": "warn"}),
}


@pytest.mark.extended_except(every=4)
@pytest.mark.parametrize("boot_disks", [[], ["boot"]])
@pytest.mark.parametrize("unit", ["reads", "seconds"])
@pytest.mark.parametrize(("merge", "problems"), LAGS.values(), ids=LAGS)
def test_list_that_lags_is_reported(stub, merge, problems, unit, boot_disks):
    view = delayed(reads(), 3, merge) if unit == "reads" else delayed(time.monotonic, 0.2, merge)
    driver = stub(ControllerGetNodeInfo=listing(view))
    driver.attached[:] = boot_disks

    assert check(driver.endpoint, "--attach", "--list-wait=1m").problems == problems


def test_cached_list_fails(stub):
    driver = stub(ControllerGetNodeInfo=listing(cached(reads(), 6)))

    assert check(driver.endpoint, "--attach", "--list-wait=1m").problems["unlisted"] == "fail"


def test_list_that_is_cached_forever_is_a_warning(stub):
    """The responses are the same as those of a driver that lists only non-CSI disks."""
    result = check(stub(ControllerGetNodeInfo=listing(cached(reads(), 10**6))).endpoint, "--attach")

    assert result.problems == {"listed": "warn"}
    assert "--list-wait" in result.checks["unlisted"]["observed"]


def test_cache_that_is_refilled_during_a_slow_unpublish_fails(stub):
    cache, refilled = {}, Event()

    def lookup(call):
        response = cache.setdefault("node", call.normal())
        refilled.set()
        return response

    def change(call):
        cache.clear()
        refilled.clear()
        if hasattr(call.request, "reason") and call.number == 1:
            refilled.wait(30)
        return call.normal()

    driver = stub(
        ControllerGetNodeInfo=lookup,
        ControllerPublishVolume=change,
        ControllerUnpublishVolume=change,
    )

    assert check(driver.endpoint, "--attach").problems == {"unlisted": "fail"}


def batching(respond):
    """Return a lookup that calls `respond(call, ids)` with the IDs of its batch.

    After the four sequential lookups, each batch is one burst of eight.
    """
    batches, lock = {}, Lock()

    def lookup(call):
        if call.number <= 4:
            return call.normal()
        with lock:
            ids, complete = batches.setdefault((call.number - 5) // 8, ([], Event()))
            ids.append(call.request.node_id)
            if len(ids) == 8:
                complete.set()
        complete.wait(30)
        return respond(call, set(ids))

    return lookup


@pytest.mark.parametrize("code", ["NOT_FOUND", "INTERNAL", "INVALID_ARGUMENT", *THROTTLED])
def test_unknown_node_that_fails_its_whole_batch_is_detected(stub, code):
    lookup = batching(lambda call, ids: refuse(code, lambda call: len(ids) > 1)(call))
    result = check(stub(ControllerGetNodeInfo=lookup).endpoint)

    assert result.problems == {"concurrent-lookups": "fail"}
    assert code in result.checks["concurrent-lookups"]["observed"]


@pytest.mark.parametrize("victim", ["n", "s"])
def test_wrong_response_in_a_batch_is_detected(stub, victim):
    lookup = batching(lambda call, ids: {} if call.request.node_id == victim else call.normal())

    assert check(stub(ControllerGetNodeInfo=lookup).endpoint).problems == {
        "concurrent-lookups": "fail"
    }


@pytest.mark.parametrize("code", THROTTLED)
def test_driver_may_throttle_every_burst(stub, code):
    lookup = batching(lambda call, ids: refuse(code)(call))
    result = check(stub(ControllerGetNodeInfo=lookup).endpoint)

    assert (result.problems, result.checks["concurrent-lookups"]["status"]) == ({}, "skip")


@pytest.mark.parametrize("period", [2, 3, 8, 16])
def test_driver_may_throttle_calls_periodically(stub, period):
    throttle = refuse("RESOURCE_EXHAUSTED", lambda call: call.number % period == 0)

    assert check(stub(ControllerGetNodeInfo=throttle).endpoint, "--fill=9").problems == {}


@pytest.mark.extended_except(every=10)
@pytest.mark.slow
@pytest.mark.parametrize("code", THROTTLED)
@pytest.mark.parametrize("rpc", RPCS)
def test_driver_may_throttle_any_one_call(stub, rpc, code):
    baseline = stub()
    check(baseline.endpoint, "--fill=9")

    # Lookups after the 19th repeat the first burst.
    for number in range(1, min(baseline.counts[rpc], 19) + 1):
        driver = stub(**{rpc: refuse(code, lambda call, number=number: call.number == number)})
        result = check(driver.endpoint, "--fill=9")

        assert (number, statuses(result)) == (number, {"pass"})
        assert list(driver.disks) == ["boot", "precious"]


@pytest.mark.parametrize(
    ("rpc", "code"),
    [
        (rpc, code)
        for rpc in RPCS
        for code in THROTTLED
        if (rpc, code) != ("CreateVolume", "RESOURCE_EXHAUSTED")
    ],
)
def test_driver_that_always_throttles_a_call_does_not_pass(stub, rpc, code):
    result = check(stub(**{rpc: refuse(code)}).endpoint, "--fill=9")

    assert result.exit_code == (2 if rpc.endswith("GetCapabilities") else 1)


@pytest.mark.parametrize(("quota", "problems"), [(0, {"test-volumes": "warn"}), (1, {}), (3, {})])
def test_volume_quota_of_the_account_does_not_fail_the_driver(stub, quota, problems):
    create = refuse("RESOURCE_EXHAUSTED", lambda call: len(call.driver.disks) >= 2 + quota)
    driver = stub(CreateVolume=create)
    result = check(driver.endpoint, "--fill=9")

    assert (result.exit_code, result.problems) == (0, problems)
    assert result.checks["exhausted-code"]["status"] == "skip"
    assert "volume quota" in result.stdout
    assert (list(driver.disks), "may remain" in result.stderr) == (["boot", "precious"], False)


def test_volume_whose_response_was_lost_before_the_quota_error_is_reported(stub):
    def create(call):
        call.normal()
        raise Refuse("UNAVAILABLE" if call.number == 1 else "RESOURCE_EXHAUSTED")

    result = check(stub(CreateVolume=create).endpoint, "--attach")

    assert len(result.checks["cleanup"]["may_remain"]) == 1


FORMATS = {
    "i-0123456789abcdef0": r"i-[0-9a-f]{17}",
    "i-bp1g6zv0ce8oghu7k": r"i-[0-9a-z]{17}",
    "i-0123abcd@us-east-1a": r"i-[0-9a-f]{8}@us-east-1[a-c]",
    "i-0123abcd/us-east-1a": r"i-[0-9a-f]{8}/us-east-1[a-c]",
    "projects/p1/zones/z/instances/n": r"projects/p1/zones/z/instances/[a-z]{1,5}",
    "4711": r"[1-9][0-9]{0,8}",
    "9223372036854775807": r"[1-9][0-9]{18}",
    "3F2504E0-4F89-41D3-9A0C-0305E82C3301": r"[0-9A-F]{8}-[0-9A-F]{4}-4[-0-9A-F]{21}",
    "node1": r"node[0-9]",
    "worker-01.example.com": r"worker-[0-9]{2}\.example\.com",
    "10.0.0.250": r"10\.0\.0\.(1?[0-9]?[0-9]|2[0-4][0-9]|25[0-7])",
}


def with_ids(stub, ids, pattern, unknown="NOT_FOUND", malformed="INVALID_ARGUMENT"):
    """Start a driver whose node has the first of `ids`, and which validates IDs with `pattern`."""

    def lookup(call):
        id = call.request.node_id
        if id and not re.fullmatch(pattern, id):
            raise Refuse(malformed)
        if id and id not in ids and unknown != "OK":
            raise Refuse(unknown)
        call.request.node_id = id and "n"
        return call.normal()

    return stub(ControllerGetNodeInfo=lookup, NodeGetInfo=reply(node_id=ids[0]))


@pytest.mark.extended_except(every=4)
@pytest.mark.parametrize("code", ["NOT_FOUND", "OK", "INTERNAL"])
@pytest.mark.parametrize(("id", "pattern"), FORMATS.items())
def test_unknown_node_is_checked_with_a_well_formed_id(stub, id, pattern, code):
    result = check(with_ids(stub, [id], pattern, code).endpoint)

    assert result.problems == ({} if code == "NOT_FOUND" else {"unknown-node": "fail"})


@pytest.mark.parametrize("code", ["OK", "INTERNAL"])
def test_not_found_for_a_malformed_id_does_not_hide_a_wrong_code(stub, code):
    driver = with_ids(stub, ["i-0123456789abcdef0"], r"i-\w{17}", code, malformed="NOT_FOUND")

    assert check(driver.endpoint).problems == {"unknown-node": "fail"}


def test_invented_id_may_belong_to_another_node(stub):
    driver = with_ids(stub, [f"node-{number}" for number in range(10)], r".*")

    assert statuses(check(driver.endpoint)) == {"pass", "skip"}


@pytest.mark.parametrize(("flags", "status"), [((), "warn"), (("--unknown-node-id=x",), "fail")])
def test_invalid_argument_fails_only_for_an_id_that_the_user_gave(stub, flags, status):
    driver = with_ids(stub, ["node-1"], "node-1")

    assert check(driver.endpoint, *flags).problems == {"unknown-node": status}
