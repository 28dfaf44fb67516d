"""A story assertion fails or warns if it checks nothing, or if the journal lost the calls it needs.

The stories run both on an in-process server (`private`) and on one in another process (`remote`).
"""

from __future__ import annotations

from functools import partial

import pytest

from mockdriver.play import play, targets
from mockdriver.story.control_verbs import RPCS
from mockdriver.story.model import Expect
from mockdriver.validation.errors import ScenarioErrors
from tests.play.stories import load_story
from tests.serving import serving

JOURNAL_SIZE = 8


@pytest.fixture(scope="module")
def endpoint():
    with serving("--journal-size", str(JOURNAL_SIZE)) as server:
        yield f"unix://{server.path}"


@pytest.fixture(params=["private", "remote"])
def verdicts(request, monkeypatch):
    """Return a function that plays setup steps followed by assertion steps.

    For each assertion, it returns a verdict (`passes`, `notice`, `warns` or `fails`) and the
    messages. If the story does not load, the only verdict is `invalid`.
    """
    monkeypatch.setattr(
        targets, "make_server", partial(targets.make_server, journal_size=JOURNAL_SIZE)
    )

    def run(setup, assertions):
        try:
            story = load_story("\n".join(f"- {step}" for step in (*setup, *assertions)))
        except ScenarioErrors as errors:
            return [("invalid", str(errors))]
        target = None
        if request.param == "remote":
            endpoint = request.getfixturevalue("endpoint")
            target = targets.RemoteTarget(endpoint, story, keep_state=False)
        results = list(play(story, target))
        assert [item.mismatches for item in results[: len(setup)] if not item.passed] == []
        return [classify(item) for item in results[len(setup) :]]

    return run


def classify(result):
    if result.passed and result.outcome.notices and not result.warnings:
        return "notice", str(result.outcome.notices)
    if not result.passed:
        return "fails", "; ".join(result.mismatches)
    return "warns" if result.warnings else "passes", "\n".join(map(str, result.warnings))


START = "{name: start, advance: 1ms}"
CREATE = "create_volume: {name: data}"
OVERFLOW = f"publish: {{node: i-2, count: {JOURNAL_SIZE // 2}}}"
EVENTS = {
    "overflow": OVERFLOW,
    "clear": "clear_calls:",
    "reset": "reset:",
    "load": "load_scenario: {yaml: 'scenario: other'}",
    "restart losing state": "restart_driver: {state: lose}",
    "restart": "restart_driver:",
}
MATCH = "request: {name: data}"
UPPER_BOUNDS = [
    "{calls: {%s}, expect: {count: 0}}",
    "{calls: {%s}, expect: {count: '< 1'}}",
    "{list_calls: {%s}, expect: {count: '<= 0'}}",
    "{count_calls: {%s}, expect: {count: 0}}",
    "calls: {%s, never: true}",
    "calls: {%s, at_most: 0}",
    "expect_calls: {%s, exactly: 0}",
]
LOWER_BOUNDS = [
    "{calls: {%s}, expect: {count: '>= 1'}}",
    "calls: {%s, at_least: 1}",
    "calls: {in_this_order: [{%s}]}",
    "wait_for_calls: {%s, timeout: 10ms}",
]


@pytest.mark.parametrize("event", EVENTS)
@pytest.mark.slow
def test_assertions_do_not_pass_wrongly_after_the_journal_loses_a_call(verdicts, event):
    starts_window = event not in ("overflow", "restart")
    # The window is the range of calls that assertions check by default. A new one starts when the
    # journal is cleared, on a reset, on a scenario load, and on a restart that loses state. The
    # last three also remove the volume `data`, so a filter that names it causes a warning.
    in_new_window = "passes" if event == "clear" else "warns"
    expected = {
        **{item % f"{MATCH}, after: start": "fails" for item in UPPER_BOUNDS},
        **{item % MATCH: in_new_window if starts_window else "fails" for item in UPPER_BOUNDS},
        **{item % MATCH: "passes" if event == "restart" else "fails" for item in LOWER_BOUNDS},
        "expect_no_leaks: {after: start}": "fails",
        "expect_no_leaks:": "warns" if starts_window else "fails",
        "verify_rules:": "warns" if starts_window else "fails",
    }
    violation = "{call: {rpc: DeleteVolume}, expect: {code: INVALID_ARGUMENT}}"

    results = verdicts([START, CREATE, violation, EVENTS[event]], expected)

    assert {step: item for step, (item, _) in zip(expected, results, strict=True)} == expected


@pytest.mark.parametrize(
    ("condition", "expected"),
    [
        ("node_id: i-11", 'did you mean "i-1"?'),
        ("request: {volume_id: dtaa}", 'did you mean "data"?'),
        ("fault: flakey", 'unknown fault "flakey"'),
        ("note: unchanged_retry", 'did you mean "unchanged-retry"?'),
    ],
)
def test_misspelled_name_in_a_filter_warns_or_fails(verdicts, condition, expected):
    results = verdicts([CREATE], [item % condition for item in UPPER_BOUNDS + LOWER_BOUNDS])

    upper, lower = results[: len(UPPER_BOUNDS)], results[len(UPPER_BOUNDS) :]
    assert {(result, text.count(expected)) for result, text in upper} == {("warns", 1)}
    assert {result for result, _ in lower} == {"fails"}


def test_blank_value_in_a_filter_warns(verdicts):
    assertions = [item % f"rpc: {blank} " for item in LOWER_BOUNDS for blank in ("", "null", '""')]

    assert {result for result, _ in verdicts([CREATE], assertions)} == {"warns"}


@pytest.mark.parametrize("key", [*Expect.model_fields, "OK"])
def test_blank_expectation_warns_or_fails(verdicts, key):
    [(result, _)] = verdicts([], [f"{{register: {{node: i-1}}, expect: {{{key}: }}}}"])

    assert result == ("fails" if key == "effective_limit" else "warns")


NO_DISKS = "add_fault: {rpc: CreateVolume, code: INTERNAL}"


@pytest.mark.parametrize(
    ("steps", "expected", "text"),
    [
        (["calls: {rpc: CreateVolume}"], "warns", "no expectation"),
        (["count_calls:"], "warns", "no expectation"),
        (["list_mounts:"], "warns", "no expectation"),
        (["{calls: , expect: {count: '>= 0'}}"], "warns", "always true"),
        (["calls: {at_least: 0}"], "warns", "always true"),
        (["calls: {never: false}"], "fails", "exactly one of"),
        (["calls: {in_this_order: []}"], "fails", "exactly one of"),
        (["{calls: {never: true}, expect: {count: 1}}"], "fails", "found 0"),
        (["{advance: 1ms, expect: }"], "warns", "blank"),
        (["{advance: 1ms, expect: {cloud_calls: {attach: null}}}"], "warns", "checks nothing"),
        (["{advance: 1ms, expect: {cloud_calls: {atach: 0}}}"], "invalid", '"attach"'),
        (["verify_rules:"], "warns", "no calls"),
        (["verify_rules: {ignore: [unchanged]}"], "fails", "unchanged-retry"),
        (["expect_no_leaks:"], "warns", "no calls"),
        (["expect_no_leaks: {ignore: [volumes]}"], "fails", 'did you mean "volume"'),
        ([START, "expect_no_leaks: {after: strat}"], "invalid", 'did you mean "start"'),
        ([CREATE, START, "expect_no_leaks: {after: start}"], "passes", ""),
        ([CREATE, "expect_no_leaks:"], "fails", "CreateVolume"),
        (["wait_for_held: {barrier: b, timeout: 10ms}"], "fails", "barrier"),
        (["attach: {instance: i-1, count: 0}"], "warns", "makes no call"),
        (["set_quota:"], "warns", "makes no call"),
        (["{detach: {instance: i-1, count: 0}, expect: {code: OK}}"], "fails", "codes are none"),
        (
            ["{add_network_interface: {instance: i-1, count: 0}, expect: {INTERNAL: 0}}"],
            "fails",
            "made no call",
        ),
        (["publish: {node: i-1, count: 0}"], "invalid", "at least 1"),
        (
            [NO_DISKS, "{publish: {node: i-1, count: 2}, expect: {RESOURCE_EXHAUSTED: 0}}"],
            "fails",
            "could not be created",
        ),
        ([CREATE, "delete_volume: {volume: dtaa}"], "warns", 'did you mean "data"?'),
        ([CREATE, "unpublish: {volume: data, node: i-11}"], "warns", 'did you mean "i-1"?'),
        ([CREATE, "attach: {instance: i-1, disk: dtaa}"], "notice", 'did you mean "data"?'),
        ([CREATE, "{list_mounts: {volume_id: dtaa}, expect: {count: 0}}"], "warns", '"data"?'),
        (["{delete_volume: {volume: gone}, expect: {code: OK}}"], "passes", ""),
        (["calls: {rpc: Probe, filter: {rpc: NodeGetInfo}, never: true}"], "warns", '"Probe" is'),
        (["calls: {rpc: Probe, filter: {code: OK}, never: true}"], "passes", ""),
        (["calls: {rpc: Probe, filter: {rpc: Probe}, never: true}"], "passes", ""),
        (
            ["calls: {request: {readonly: true}, filter: {request: {node_id: i-1}}, never: true}"],
            "warns",
            "filter.request.readonly is set more than once",
        ),
        ([CREATE, START, "calls: {after: start, filter: {after: -1}, never: true}"], "warns", "-1"),
        (["calls: {node_id: i-1, request: {nodeId: i-2}, never: true}"], "warns", "match both"),
        (["calls: {node_id: i-1, nodeId: i-2, never: true}"], "invalid", "another spelling"),
        (["calls: {node_id: i-1, node_id: i-2, never: true}"], "invalid", "node_id"),
        (["stop_instance: {id: i-1, instance: i-2}"], "warns", '"i-1" is ignored'),
        (["hold: {rpc: Probe, barrier: a, hold: b, optional: true}"], "warns", '"b" is ignored'),
        (["{advance: 1ms, expect: {OK: 0, ok: 1}}"], "invalid", "another spelling"),
        (
            ["{advance: 1ms, expect: {cloud_calls: {create_disk: 1, createDisk: 0}}}"],
            "invalid",
            "another spelling",
        ),
        ([NO_DISKS], "warns", 'fault "fault-1" never fired'),
        ([NO_DISKS, "clear_faults:"], "warns", "never fired"),
        ([NO_DISKS, "reset:"], "warns", "never fired"),
        ([NO_DISKS, EVENTS["load"]], "warns", "never fired"),
        ([NO_DISKS, "{create_volume: , expect: {INTERNAL: 1}}", "reset:"], "passes", ""),
        (["add_fault: {rpc: Probe, code: INTERNAL, enabled: false}"], "passes", ""),
        (
            ["add_fault: {rpc: DeleteVolume, request: {volume_id: dtaa}, code: INTERNAL}", CREATE],
            "warns",
            'never fired; request.volume_id: unknown volume "dtaa", did you mean "data"?',
        ),
    ],
)
def test_step_that_checks_little_or_nothing_gets_the_right_verdict(verdicts, steps, expected, text):
    [(result, message)] = verdicts(steps[:-1], steps[-1:])

    assert result == expected, message
    assert text in message


HOLD = "hold: {rpc: ControllerGetNodeInfo, barrier: b}"
REFRESH = "refresh: {node: i-1, wait: false}"
TWO_HELD = [HOLD, REFRESH, REFRESH, "wait_for_held: {barrier: b, calls: 2}", "release:"]


@pytest.mark.parametrize(
    "steps",
    [
        [REFRESH],
        ["refresh: {node: i-1}", REFRESH, "wait_for_calls: {count: 2}", "refresh: {node: i-1}"],
        [
            HOLD,
            REFRESH,
            "wait_for_held: {barrier: b}",
            "publish: {node: i-2, count: 1}",
            "release:",
        ],
        [HOLD, REFRESH, "wait_for_held: {barrier: b}", "clear_calls:", "release:"],
    ],
)
@pytest.mark.parametrize(("count", "expected"), [(0, "fails"), (1, "passes"), (2, "fails")])
def test_collect_counts_only_the_cloud_calls_of_its_step(verdicts, steps, count, expected):
    calls = f"{{describe_instances: {count}, attach: 0}}"

    [(result, message)] = verdicts(steps, [f"{{collect: , expect: {{cloud_calls: {calls}}}}}"])

    assert result == expected, message


def test_background_steps_that_overlap_each_count_their_own_cloud_calls(verdicts):
    collect = "{collect: , expect: {cloud_calls: {describe_instances: 1}}}"

    assert verdicts(TWO_HELD, [collect, collect]) == [("passes", "")] * 2


@pytest.mark.parametrize("event", ["clear", "overflow"])
def test_collect_cannot_count_cloud_calls_that_the_journal_has_lost(verdicts, event):
    steps = [REFRESH, "wait_for_calls:", EVENTS[event]]

    [(result, message)] = verdicts(steps, ["{collect: , expect: {cloud_calls: {attach: 0}}}"])

    assert (result, "cloud calls are unknown" in message) == ("fails", True)


@pytest.mark.parametrize(
    "wrong",
    [
        "code: ABORTED",
        "OK: 2",
        "max_volumes_per_node: 99",
        "effective_limit: null",
        "node_id: i-2",
        "published_volumes: 9",
        "accessible_topology: {}",
        "cloud_calls: {describe_instances: 0}",
    ],
)
def test_wrong_expectation_of_a_background_step_never_passes(verdicts, wrong):
    on_start = verdicts([], [f"{{{REFRESH}, expect: {{{wrong}}}}}", "collect:"])
    on_collect = verdicts([REFRESH], [f"{{collect: , expect: {{{wrong}}}}}"])

    assert (on_start[0][0], on_collect[0][0]) == ("invalid", "fails")


@pytest.mark.parametrize(
    ("volume", "expect", "expected"),
    [
        ("dtaa", "{}", "warns"),
        ("dtaa", "{code: OK}", "notice"),
        ("gone", "{}", "warns"),
        ("gone", "{code: OK}", "passes"),
        ("data", "{}", "passes"),
    ],
)
def test_collect_warns_about_an_unknown_name_in_its_step(verdicts, volume, expect, expected):
    delete = f"delete_volume: {{volume: {volume}, wait: false}}"

    [(result, message)] = verdicts([CREATE, delete], [f"{{collect: , expect: {expect}}}"])

    assert result == expected, message


def test_name_of_a_deleted_volume_is_known_after_the_journal_is_cleared(verdicts):
    setup = [CREATE, "delete_volume: {volume: data}", "clear_calls:"]
    filters = ("request: {volume_id: data}", MATCH)

    results = verdicts(setup, [item % text for item in UPPER_BOUNDS for text in filters])

    assert set(results) == {("passes", "")}


def test_every_assertion_rpc_has_a_test_for_dropped_calls():
    verbs = {verb for verb, rpc in RPCS.items() if "met" in rpc.output_type.fields_by_name}

    assert verbs == {"expect_calls", "verify_rules", "expect_no_leaks"}
