"""Assertions about calls fail or warn when the journal cannot prove them.

Each assertion of the Python client and of `ctl` runs in these situations: no call was made; the
filter's node ID is misspelled, "" or None; the journal has overflowed; and a reset or a restart has
discarded the call. The outcome is "fails", "warns" (passes with a warning) or "passes". The same
matrix for the Go fixture is in tests/go/test_fixture_helpers.py.
"""

import pytest

from mockdriver.client import CallsNotAsExpected, ControlClient, ControlError
from mockdriver.testing import start
from tests.cli.ctl.runner import ctl

RPC = "ControllerGetNodeInfo"
JOURNAL_SIZE = 5

pytestmark = [
    pytest.mark.filterwarnings("ignore::DeprecationWarning"),
    pytest.mark.usefixtures("forked_drivers"),
]


@pytest.fixture(scope="module")
def driver():
    with start(serve_options=["--journal-size", str(JOURNAL_SIZE)]) as driver:
        yield driver


def lookup(driver):
    driver.csi.controller.ControllerGetNodeInfo(node_id="i-worker-1")


def empty(driver):
    return {}


def misspelled(driver):
    lookup(driver)
    return {"node_id": "worker-1"}


def blank(driver):
    lookup(driver)
    return {"node_id": ""}


def unset(driver):
    lookup(driver)
    return {"node_id": None}


def overflow(driver):
    lookup(driver)
    for _ in range(JOURNAL_SIZE):
        driver.csi.identity.Probe()
    return {}


def reset(driver, discard=None):
    driver.csi.identity.Probe()
    mark = driver.mark()
    lookup(driver)
    (discard or driver.reset)()
    return {"after": mark}


def restart(driver):
    return reset(driver, driver.restart)


# Each key is a function that sets up a situation and returns the filter conditions to use. Each
# value is a pair of expected outcomes: first for asserting that the call happened (PRESENT), then
# for asserting that it did not (ABSENT).
SITUATIONS = {
    empty: ("fails", "passes"),
    misspelled: ("fails", "warns"),
    blank: ("warns", "fails"),
    unset: ("warns", "fails"),
    overflow: ("fails", "fails"),
    reset: ("fails", "fails"),
    restart: ("fails", "fails"),
}

PRESENT = {
    "bool": lambda c, f: bool(c.calls(RPC, **f)),
    "len": lambda c, f: len(c.calls(RPC, **f)) == 1,
    "in": lambda c, f: RPC in c.calls(**f),
    "iteration": lambda c, f: any(c.calls(RPC, **f)),
    "count": lambda c, f: c.calls(RPC, **f).count >= 1,
    "list": lambda c, f: bool(c.calls(RPC, **f).list()),
    "last": lambda c, f: c.calls(RPC, **f).last(),
    "wait": lambda c, f: c.calls(RPC, **f).wait(timeout_seconds=0.01),
    "at_least": lambda c, f: c.calls(RPC, **f).expect(at_least=1) is None,
    "order": lambda c, f: c.calls().expect(in_this_order=[{"rpc": RPC, **f}]) is None,
    "old expect": lambda c, f: c.calls.expect(rpc=RPC, at_least=1, **f),
    "old wait": lambda c, f: c.calls.wait(rpc=RPC, timeout_seconds=0.01, **f),
}
ABSENT = {
    "not": lambda c, f: not c.calls(RPC, **f),
    "len": lambda c, f: len(c.calls(RPC, **f)) == 0,
    "not in": lambda c, f: RPC not in c.calls(**f),
    "count ==": lambda c, f: c.calls(RPC, **f).count == 0,
    "count <": lambda c, f: c.calls(RPC, **f).count < 1,
    "count <=": lambda c, f: c.calls(RPC, **f).count <= 0,
    "not count": lambda c, f: not c.calls(RPC, **f).count,
    "list ==": lambda c, f: c.calls(RPC, **f).list() == [],
    "len of list": lambda c, f: len(c.calls(RPC, **f).list()) == 0,
    "not list": lambda c, f: not c.calls(RPC, **f).list(),
    "never": lambda c, f: c.calls(RPC, **f).expect(never=True) is None,
    "at_most": lambda c, f: c.calls(RPC, **f).expect(at_most=0) is None,
    "old expect": lambda c, f: c.calls.expect(rpc=RPC, never=True, **f),
    "old count": lambda c, f: c.calls.count(rpc=RPC, **f) == 0,
    "old list": lambda c, f: not c.calls.list(rpc=RPC, **f),
}


def python_outcome(driver, assertion, conditions, strict):
    with ControlClient(driver.endpoint, strict=strict) as client:
        warnings = []
        if not strict:
            client.warnings.report = lambda texts, **_: warnings.extend(texts)
        try:
            holds = bool(assertion(client, conditions))
        except (CallsNotAsExpected, ControlError, LookupError):
            holds = False
    return "fails" if not holds else "warns" if warnings else "passes"


def ctl_outcome(driver, command, conditions, strict):
    fields = [f"{name}={value or ''}" for name, value in conditions.items()]
    variables = {"MOCKDRIVER_STRICT": str(strict)}
    result = ctl(*command.split(), *fields, "--endpoint", driver.endpoint, variables=variables)
    assert result.exit_code in (0, 1, 4), result.stderr
    return "fails" if result.exit_code else "warns" if "warning: " in result.stderr else "passes"


def in_mode(outcome, strict):
    return "fails" if strict and outcome == "warns" else outcome


@pytest.mark.parametrize("situation", SITUATIONS)
def test_call_assertions_fail_or_warn_when_the_journal_cannot_prove_them(driver, situation):
    driver.reset()
    conditions = situation(driver)
    commands = (
        [f"expect {RPC}", f"call WaitForCalls {RPC} timeout=10ms"],
        [f"expect {RPC} never", f"call ExpectCalls {RPC} exactly=0"],
    )

    for strict in (False, True):
        for assertions, lines, outcome in zip(
            (PRESENT, ABSENT), commands, SITUATIONS[situation], strict=True
        ):
            actual = {
                **{
                    name: python_outcome(driver, item, conditions, strict)
                    for name, item in assertions.items()
                },
                **{line: ctl_outcome(driver, line, conditions, strict) for line in lines},
            }
            assert actual == dict.fromkeys(actual, in_mode(outcome, strict))

        # The queries below list calls and assert nothing, so they warn, and fail only in strict
        # mode.
        expected = in_mode("passes" if situation is empty else "warns", strict)
        assert ctl_outcome(driver, f"calls {RPC}", conditions, strict) == expected
        assert ctl_outcome(driver, f"calls --count -o json {RPC}", conditions, strict) == expected
        iterate = lambda c, f: all(c.calls(RPC, **f))  # noqa: E731
        assert python_outcome(driver, iterate, conditions, strict) == expected


@pytest.mark.parametrize(
    ("situation", "rules", "leaks"),
    [
        (empty, "warns", "warns"),
        (overflow, "passes", "passes"),
        (reset, "warns", "fails"),
        (restart, "passes", "fails"),  # The calls before the restart broke no rule.
    ],
)
def test_spec_and_leak_checks_pass_after_a_journal_overflow_but_warn_or_fail_without_calls(
    driver, situation, rules, leaks
):
    driver.reset()
    after = situation(driver)

    for strict in (False, True):
        assert [
            python_outcome(driver, lambda c, _: c.verify_rules() is None, {}, strict),
            ctl_outcome(driver, "verify", {}, strict),
            python_outcome(driver, lambda c, f: c.expect_no_leaks(**f) is None, after, strict),
            ctl_outcome(driver, "leaks", after, strict),
        ] == [in_mode(outcome, strict) for outcome in (rules, rules, leaks, leaks)]


@pytest.mark.parametrize(
    "command", ["verify preset=kubernets", "verify ignore=", "leaks after=", "leaks ignore=disk"]
)
def test_invalid_verify_or_leaks_option_is_a_usage_error(driver, command):
    assert ctl(*command.split(), "--endpoint", driver.endpoint).exit_code == 2


def test_verify_rules_sends_its_preset_to_the_server(driver):
    driver.verify_rules(preset="kubernetes")
    with pytest.raises(ControlError, match='did you mean "kubernetes"'):
        driver.verify_rules(preset="kubernets")


@pytest.mark.parametrize("discard", ["reset", "restart"])
def test_fault_handle_raises_after_a_reset_or_restart_discards_the_fault(discard):
    with start() as driver, ControlClient(driver.endpoint) as client:
        held = client.faults.hold("Probe")
        getattr(driver, discard)()
        for check in (lambda: held.acted, lambda: held.matched, held.wait_for, held.release):
            with pytest.raises(ControlError):
                check()

        newer = client.faults.add("Probe", code="ABORTED")
        assert newer.name == held.name
        with pytest.raises(CallsNotAsExpected, match="a newer fault has its name"):
            assert held.acted == 0
        held.remove()
        assert newer.acted == 0


def test_retained_calls_can_be_queried_after_the_journal_overflows(driver):
    driver.reset()
    overflow(driver)
    probes = driver.calls("Probe")

    assert probes
    assert probes.count >= JOURNAL_SIZE
    assert len(list(probes)) == len(probes.list()) == driver.calls().count == JOURNAL_SIZE
    assert driver.calls(code="RUNNING").list(10) == []
    assert driver.calls("Probe", after=probes.last().sequence).count == 0


def test_comparing_a_call_query_with_a_list_raises_type_error(driver):
    with pytest.raises(TypeError, match=r"use \.count or \.list"):
        assert driver.calls("Probe") != []


def test_iterating_over_a_call_query_returns_more_than_1000_calls(mockdriver):
    for _ in range(1005):
        mockdriver.csi.identity.Probe()
    newest = mockdriver.mark()

    assert [call.sequence for call in mockdriver.calls()] == [*range(newest - 1004, newest + 1)]
    assert ctl_outcome(mockdriver, "calls -o json", {}, strict=False) == "warns"
