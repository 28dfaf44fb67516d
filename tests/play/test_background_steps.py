"""Background steps (`wait: false`), whose calls stay in flight until a later step collects them."""

from __future__ import annotations

from tests.play.stories import assert_passes, play_steps


def cloud(attach: str) -> str:
    """Return a cloud with the given attach transition."""
    return f"""
        instance_types: {{t: {{slots: 4}}}}
        instances: [{{id: i-1, type: t, boot_disk: vol-boot}}, {{id: i-2, type: t}}]
        disks: [{{id: vol-1}}, {{id: vol-2}}, {{id: vol-3}}]
        transitions: {{attach: {attach}}}
    """


def test_held_background_call_stays_in_flight_until_released() -> None:
    assert_passes(
        """
        - hold: {rpc: ControllerGetNodeInfo, barrier: b}
        - refresh: {node: i-1, wait: false}
        - calls: {rpc: ControllerGetNodeInfo, code: RUNNING}
          expect: {count: 1}
        - release: {barrier: b}
        - collect:
          expect: {code: OK, max_volumes_per_node: 4, published_volumes: [vol-boot]}
        """
    )


def test_volume_published_during_a_background_lookup_is_csi_managed() -> None:
    assert_passes(
        """
        - hold: {rpc: ControllerGetNodeInfo, barrier: b}
        - refresh: {node: i-1, wait: false}
        - publish: {node: i-1, volume: vol-1}
        - attach: {instance: i-1, disk: vol-2}
        - release: {barrier: b}
        - collect:
          expect: {published_volumes: 3, effective_limit: 2}
        """,
        cloud("immediately"),
    )


def test_background_step_does_not_advance_the_clock() -> None:
    assert_passes(
        """
        - publish: {node: i-1, volume: vol-1, wait: false}
        # The disk is still attaching, and steps that do not block leave the clock unchanged.
        - refresh: {node: i-1}
          expect: {published_volumes: 2}
        - calls: {code: RUNNING}
          expect: {count: 1}
        - advance: 29s
        - calls: {code: RUNNING}
          expect: {count: 1}
        - advance: 1s
        - calls: {code: RUNNING}
          expect: {count: 0}
        - collect:
          expect: {code: OK}
        """,
        cloud("after 30s"),
    )


def test_blocking_step_advances_the_clock_for_background_steps() -> None:
    assert_passes(
        """
        - publish: {node: i-1, volume: vol-1, wait: false}
        - advance: 10s
        # This publish takes 30 s. The background publish finishes after 20 s of them.
        - publish: {node: i-1, volume: vol-2}
        - calls: {rpc: ControllerPublishVolume, code: RUNNING}
          expect: {count: 0}
        - calls:
            in_this_order:
              - {request: {volume_id: vol-1}, code: OK}
              - {request: {volume_id: vol-2}, code: OK}
        - collect:
        """,
        cloud("after 30s"),
    )


def test_collect_waits_for_the_named_or_the_oldest_background_step() -> None:
    assert_passes(
        """
        - hold: {rpc: "Controller*lishVolume", barrier: b}
        - publish: {node: i-1, volume: vol-1, wait: false, as: first}
        - publish: {node: i-2, volume: vol-2, wait: false, as: second}
        - unpublish: {node: i-2, volume: vol-none, wait: false}
        - wait_for_calls: {barrier: b, count: 3}
        - release:
        - collect: {step: second}
        - collect:
        - collect:
          expect: {code: OK}
        """,
        cloud("immediately"),
    )


def test_co_verbs_can_run_in_the_background() -> None:
    assert_passes(
        """
        - register: {node: i-1, wait: false}
        - collect:
          expect: {node_id: i-1, effective_limit: 3}
        - node_info: {node: i-1, wait: false}
        - collect:
          expect: {max_volumes_per_node: 3}
        - create_volume: {name: data, wait: false}
        - collect:
          expect: {volume_id: vol-00000001}
        - publish: {node: i-1, volume: data, wait: false}
        - collect:
        - unpublish: {node: i-1, volume: data, wait: false}
        - collect:
        - delete_volume: {volume: data, wait: false}
        - collect:
        """
    )


def test_background_registration_retries_as_the_clock_advances() -> None:
    assert_passes(
        """
        - add_fault: {rpc: ControllerGetNodeInfo, code: UNAVAILABLE, times: 2}
        - register: {node: i-1, wait: false}
        - calls: {rpc: ControllerGetNodeInfo}
          expect: {count: 1}
        - advance: 1s
        - calls: {rpc: ControllerGetNodeInfo}
          expect: {count: 2}
        - advance: 2s
        - calls: {rpc: ControllerGetNodeInfo}
          expect: {count: 3}
        - collect:
          expect: {effective_limit: 3}
        """
    )


def test_concurrent_publishes_can_run_in_the_background() -> None:
    assert_passes(
        """
        - hold: {rpc: ControllerPublishVolume, barrier: b}
        - publish: {node: i-2, count: 5, concurrent: true, wait: false}
        - wait_for_calls: {barrier: b, count: 5, timeout: 1ms}
        - release: {barrier: b, calls: 2}
        - calls: {rpc: ControllerPublishVolume, code: OK}
          expect: {count: 2}
        - release: {barrier: b}
        - collect:
          expect: {OK: 4, RESOURCE_EXHAUSTED: 1}
        """,
        cloud("immediately"),
    )


def test_call_on_a_volume_with_a_background_call_is_aborted() -> None:
    assert_passes(
        """
        - hold: {rpc: ControllerPublishVolume, barrier: b}
        - publish: {node: i-1, volume: vol-1, wait: false}
        - publish: {node: i-1, volume: vol-1}
          expect: {code: ABORTED}
        - release: {barrier: b}
        - collect:
        """,
        cloud("immediately"),
    )


def test_held_call_times_out_while_a_background_call_is_in_flight() -> None:
    assert_passes(
        """
        - hold: {rpc: ControllerGetNodeInfo, barrier: b}
        - refresh: {node: i-1, wait: false}
        - refresh: {node: i-2}
          expect: {code: DEADLINE_EXCEEDED}
        - collect:
          expect: {code: DEADLINE_EXCEEDED}
        - calls: {code: RUNNING}
          expect: {count: 0}
        - publish: {node: i-1, volume: vol-1, wait: false}
        - calls: {code: RUNNING}
          expect: {count: 1}
        - advance: 1h
        - collect:
        """,
        cloud("after 1h"),
        short_deadlines=4,
    )


def test_background_step_reports_started_as_its_result() -> None:
    [started, _] = play_steps("- refresh: {node: i-1, wait: false}\n- collect:")

    assert started.outcome.summary(set()) == "started"
    assert started.passed
