"""A story's virtual clock advances only when every call in flight is waiting for it."""

from __future__ import annotations

import pytest

from mockdriver.play import co_verbs
from mockdriver.play.session import StorySession
from mockdriver.play.targets import PrivateTarget
from mockdriver.story.model import Publish
from tests.play.stories import assert_passes, load_story


def cloud(attach: str, extra: str = "") -> str:
    """Return a cloud with the given attach transition."""
    return f"""
        instances: [{{id: i-1}}]
        disks: [{{id: vol-1}}, {{id: vol-2}}]
        transitions: {{attach: {attach}}}
        {extra}
    """


def test_slow_attach_transitions_take_no_real_time() -> None:
    # The deadline is one minute of real time, so a call that really took an hour would fail.
    assert_passes(
        """
        - publish: {node: i-1, count: 50, concurrent: true}
          expect: {OK: 50}
        - publish: {node: i-1, count: 10}
          expect: {OK: 10}
        """,
        cloud("after 1h"),
    )


def seconds_taken(attach: str, arguments: Publish, extra: str = "") -> float:
    """Run a publish step and return the elapsed virtual time."""
    scenario = load_story("- advance: 1s", cloud(attach, extra))
    with StorySession(PrivateTarget(scenario)) as session:
        run = co_verbs.publish(session, arguments)
        before = session.runtime.now()
        assert dict(run().codes) == {"OK": arguments.count}
        return session.runtime.now() - before


def test_concurrent_calls_overlap_in_virtual_time() -> None:
    assert seconds_taken("after 30s", Publish(node="i-1", count=50, concurrent=True)) == 30


def test_sequential_calls_add_up_in_virtual_time() -> None:
    assert seconds_taken("after 30s", Publish(node="i-1", count=3)) == 90


def test_cloud_api_delays_advance_the_clock() -> None:
    delays = "api: {attach: {delay: 10m}, describe_disks: {delay: 1m}}"

    # 10 minutes for the attach call, 120 for the transition, and 1 for the final describe call.
    assert seconds_taken("after 2h", Publish(node="i-1", count=5, concurrent=True), delays) == (
        (10 + 120 + 1) * 60
    )


def test_immediate_transitions_do_not_advance_the_clock() -> None:
    assert seconds_taken("immediately", Publish(node="i-1", count=20, concurrent=True)) == 0


def test_only_an_advance_step_moves_the_clock_when_no_call_is_waiting() -> None:
    assert_passes(
        """
        - detach: {instance: i-2, disk: vol-3, wait: false}
        - refresh: {node: i-2}
          expect: {published_volumes: 1}
        - advance: 29m59s
        - refresh: {node: i-2}
          expect: {published_volumes: 1}
        - advance: 1s
        - refresh: {node: i-2}
          expect: {published_volumes: 0}
        """,
        "{instances: [{id: i-2, attached: [vol-3]}], transitions: {detach: after 30m}}",
    )


def test_held_call_times_out_and_can_be_retried() -> None:
    assert_passes(
        """
        - publish: {node: i-1, volume: vol-1}
          expect: {code: DEADLINE_EXCEEDED}
        - refresh: {node: i-1}
          expect: {published_volumes: [vol-1]}
        - release: {disk: vol-1}
        - publish: {node: i-1, volume: vol-1}
          expect: {code: OK}
        """,
        cloud("held"),
        short_deadlines=1,
    )


def test_timed_out_calls_do_not_stop_the_clock() -> None:
    assert_passes(
        """
        - publish: {node: i-1, count: 3, concurrent: true}
          expect: {DEADLINE_EXCEEDED: 3}
        - unpublish: {node: i-1, count: 3, concurrent: true}
          expect: {OK: 3}
        - refresh: {node: i-1}
          expect: {published_volumes: 0}
        """,
        """
        instances: [{id: i-1}]
        transitions: {attach: held, detach: after 1h}
        """,
        short_deadlines=1,
    )


@pytest.mark.extended
@pytest.mark.slow
def test_more_concurrent_calls_than_server_threads_succeed() -> None:
    assert_passes(
        """
        - publish: {node: i-1, count: 1100, concurrent: true}
          expect: {OK: 1100}
        """,
        cloud("after 1h"),
    )
