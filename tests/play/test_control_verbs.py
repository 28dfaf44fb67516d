"""Story verbs that call the control API, including their shorthands and results."""

from __future__ import annotations

import json

import pytest

from tests.play.stories import assert_passes, mismatches, play_steps


def cloud(attach: str = "immediately", detach: str = "immediately") -> str:
    """Return a cloud with the given attach and detach transitions."""
    return f"""
        instance_types: {{t: {{slots: 4}}}}
        instances: [{{id: i-1, type: t, attached: [vol-manual], published: 1}}, {{id: i-2}}]
        disks: [{{id: vol-spare}}]
        transitions: {{attach: {attach}, detach: {detach}}}
    """


def test_control_rpcs_are_available_as_verbs() -> None:
    assert_passes(
        """
        - add_instance_type: {name: small, slots: 2}
        - change_instance: {id: i-2, type: small}
        - add_disk: {id: vol-new, size_gib: 20, tags: {owner: me}}
        - attach: {instance: i-2, disk: vol-new, published: true}
        - refresh: {node: i-2}
          expect: {max_volumes_per_node: 2, published_volumes: [vol-new]}
        - get_disk: nowhere
          expect: {error: DiskNotFound}
        """,
        cloud(),
    )


def test_restoring_a_snapshot_reloads_the_co_records() -> None:
    assert_passes(
        """
        - save_snapshot: before
        - publish: {node: i-1, volume: vol-spare}
        - restore_snapshot: before
        # An administrator attaches the same volume. The CO no longer has a record of it.
        - attach: {instance: i-1, disk: vol-spare}
        - refresh: {node: i-1}
          expect: {published_volumes: 3, effective_limit: 2}
        """,
        cloud(),
    )


def test_attach_and_detach_steps_accept_a_disk_count() -> None:
    assert_passes(
        """
        - attach: {instance: i-2, count: 2}
        - attach: {instance: i-2, count: 1}
        - refresh: {node: i-2}
          expect: {published_volumes: [i-2-attached-1, i-2-attached-2, i-2-attached-3]}
        - attach: {instance: i-1, count: 2}
        # This detaches the two oldest out-of-band disks.
        - detach: {instance: i-1, count: 2}
        - refresh: {node: i-1}
          expect: {published_volumes: [i-1-published-1, i-1-attached-2]}
        """,
        cloud(),
    )
    assert mismatches("- detach: {instance: i-1, count: 2}", cloud()) == {
        1: ["cannot detach 2 disks: i-1 has 1 attached out of band"]
    }


@pytest.mark.parametrize(
    ("step", "error"),
    [
        ("attach: {instance: i-1, count: 3}", "SlotsExhausted"),
        ("attach: {instance: i-none, disk: vol-spare}", "InstanceNotFound"),
        ("detach: {instance: i-1, disk: vol-spare}", "NotAttached"),
        ("add_instance: {id: i-1}", "AlreadyExists"),
        ("edit_instance_type: {type: none, slots: 3}", "InstanceTypeNotFound"),
    ],
)
def test_cloud_errors_can_be_expected_by_name(step: str, error: str) -> None:
    assert_passes(f"- {step}\n  expect: {{error: {error}}}", cloud())


def test_attach_and_detach_wait_for_the_transition_unless_wait_is_false() -> None:
    assert_passes(
        """
        - attach: {instance: i-1, disk: vol-spare}
        - detach: {instance: i-1, disk: vol-spare}
        - attach: {instance: i-2, disk: vol-spare}
        - detach: {instance: i-1, disk: vol-manual, wait: false}
        - attach: {instance: i-1, disk: vol-manual}
          expect: {error: TransitionUnderWay}
        - advance: 119m
        - refresh: {node: i-1}
          expect: {published_volumes: 2}
        - advance: 1m
        - refresh: {node: i-1}
          expect: {published_volumes: 1}
        """,
        cloud("after 1h", "after 2h"),
    )


@pytest.mark.parametrize(
    ("transition", "condition"), [("held", "it is released"), ("after 3 reads", "it is read")]
)
def test_step_that_would_block_forever_fails(transition: str, condition: str) -> None:
    steps = """
        - attach: {instance: i-2, disk: vol-spare}
        - detach: {instance: i-1, disk: vol-manual}
    """
    suffix = f"until {condition}, which cannot happen while this step waits; set wait: false"

    assert mismatches(steps, cloud(transition, transition)) == {
        1: [f"disk vol-spare stays attaching {suffix}"],
        2: [f"disk vol-manual stays detaching {suffix}"],
    }


def test_release_finishes_the_selected_transitions_or_all_of_them() -> None:
    assert_passes(
        """
        - attach: {instance: i-2, disk: vol-spare, wait: false}
        - detach: {instance: i-1, disk: vol-manual, wait: false}
        - hold: {rpc: ControllerGetCapabilities, barrier: gate, times: 1}
        - release: {barrier: gate}
        - release: {disk: vol-spare}
        # This would block forever if the disk were still attaching.
        - publish: {node: i-2, volume: vol-spare}
        - refresh: {node: i-1}
          expect: {published_volumes: 2}
        - release:
        - refresh: {node: i-1}
          expect: {published_volumes: 1}
        """,
        cloud("held", "held"),
    )


def test_co_can_unpublish_volumes_that_add_instance_created_as_published() -> None:
    assert_passes(
        """
        - add_instance:
            {id: i-new, type: t, network_interfaces: 2, boot_disk: vol-boot, attached: [vol-a],
             published: 2}
        - register: {node: i-new}
          expect:
            max_volumes_per_node: 4
            published_volumes: [vol-boot, vol-a, i-new-published-1, i-new-published-2]
            effective_limit: 2
        - unpublish: {node: i-new, count: 2}
        - add_network_interface: {instance: i-new, count: 1500}
        - remove_network_interface: {instance: i-new, count: 1501}
        - refresh: {node: i-new}
          expect: {max_volumes_per_node: 5}
        - terminate_instance: {instance: i-new}
        - refresh: {node: i-new}
          expect: {code: NOT_FOUND}
        - add_instance: {id: i-new}
        """,
        "{instance_types: {t: {slots: 6, network_interfaces_share_slots: true}}}",
    )


def test_edit_instance_type_changes_a_type_or_one_instance() -> None:
    assert_passes(
        """
        - edit_instance_type: {type: small, slots: 10, boot_disk_uses_slot: false}
        - refresh: {node: i-1}
          expect: {max_volumes_per_node: 10}
        - edit_instance_type: {type: small, slots: null}
        - refresh: {node: i-1}
          expect: {max_volumes_per_node: 0, effective_limit: null}
        - edit_instance_type: {instance: i-1, type: large}
        - refresh: {node: i-1}
          expect: {max_volumes_per_node: 9}
        """,
        "{instance_types: {small: {slots: 2}, large: {slots: 9}}, instances: [{type: small}]}",
    )


def test_rate_limits_can_be_set_and_removed() -> None:
    assert_passes(
        """
        - set_quota: {describe_instances: {burst: 0, per_second: 0}}
        - refresh: {node: i-1}
          expect: {code: UNAVAILABLE}
        - set_quota: {attach: {burst: 1, per_second: 0.001}, describe_instances: {}}
        - refresh: {node: i-1}
        - publish: {node: i-1, count: 2}
          expect: {OK: 1, UNAVAILABLE: 1}
        """,
        cloud(),
    )


def test_restart_driver_keeps_or_resets_the_cloud() -> None:
    assert_passes(
        """
        - create_volume: {name: data}
        - publish: {node: i-1, volume: data, readonly: true}
        - add_fault: {name: flaky, rpc: Probe, code: ABORTED}
        - restart_driver:
        - refresh: {node: i-1}
          expect: {published_volumes: 3, effective_limit: 3}
        - clear_faults: {name: flaky}
        - restart_driver: {state: lose}
          expect: {cloud_calls: {describe_instances: 0, attach: 0}}
        - refresh: {node: i-1}
          expect: {published_volumes: [vol-manual, i-1-published-1], effective_limit: 3}
        - publish: {node: i-1, volume: data}
          expect: {code: NOT_FOUND}
        - create_volume: {name: data}
          expect: {volume_id: vol-00000001}
        """,
        cloud(),
    )


def test_cloud_calls_are_counted_per_step() -> None:
    assert_passes(
        """
        - refresh: {node: i-1}
          expect: {cloud_calls: {describe_instances: 1, describe_types: "== 1", attach: 0}}
        - publish: {node: i-1, count: 2}
          expect: {cloud_calls: {attach: "< 3", describe_disks: "<2", create_disk: 0}}
        # Out-of-band changes do not count as cloud calls.
        - detach: {instance: i-1, disk: vol-manual}
          expect: {cloud_calls: {detach: 0}}
        """,
        cloud(),
    )


# ------------------------------------------------------------------------------- faults and calls


def test_faults_apply_in_order_and_can_be_cleared() -> None:
    assert_passes(
        """
        - add_fault: {name: late, rpc: ControllerGetNodeInfo, code: ABORTED}
        - add_fault: {rpc: ControllerGetNodeInfo, times: 1, code: INTERNAL, before: late}
        - refresh: {node: i-1}
          expect: {code: INTERNAL}
        - refresh: {node: i-1}
          expect: {code: ABORTED}
        - clear_faults:
        - add_fault: {rpc: ControllerGetNodeInfo, reply: {max_volumes_per_node: 7}}
        - refresh: {node: i-1}
          expect: {max_volumes_per_node: 7}
        """
    )


def test_control_api_error_fails_the_step_with_its_message() -> None:
    failures = mismatches(
        """
        - add_fault: {name: a, rpc: Probe, code: ABORTED}
        - add_fault: {name: a, rpc: Probe, code: ABORTED}
        - clear_faults: {name: x}
        - release: {barrier: x}
        - terminate_instance:
        """
    )
    assert failures == {
        2: ["fault 'a' already exists; delete or update it"],
        3: ["fault 'x' not found; existing: 'a'"],
        4: ["barrier 'x' not found; existing: none"],
        5: ["id: is required"],
    }


def test_delay_fault_takes_no_real_time() -> None:
    assert_passes(
        """
        - add_fault: {rpc: ControllerGetNodeInfo, delay: 8h}
        - refresh: {node: i-1}
        - add_fault: {cloud_api: attach, delay: 8h}
        - publish: {node: i-1, count: 2, concurrent: true}
        """
    )


def test_exit_fault_in_a_story_fails_the_call_but_leaves_the_driver_running() -> None:
    assert_passes(
        """
        - add_fault: {rpc: ControllerGetNodeInfo, times: 1, exit: 1}
        - refresh: {node: i-1}
          expect: {code: UNAVAILABLE}
        - refresh: {node: i-1}
        """
    )


def test_calls_verb_checks_counts_and_order() -> None:
    failures = mismatches(
        """
        - add_fault: {name: flaky, rpc: ControllerGetNodeInfo, times: 1, code: ABORTED}
        - refresh: {node: i-1}
          expect: {code: ABORTED}
        - publish: {node: i-1, count: 2}
        - unpublish: {volume: v, reason: NODE_CLEANUP_TIMEOUT}
        - calls: {rpc: "Controller*", code: "!OK", node_id: i-1}
          expect: {count: 1}
        - calls: {rpc: ControllerPublishVolume, request: {readonly: false}}
          expect: {count: ">= 2"}
        - calls: {in_this_order: [{code: ABORTED}, {rpc: CreateVolume}, {rpc: "*Publish*"}]}
        - calls: {rpc: ControllerGetNodeInfo}
          expect: {count: "> 1"}
        - calls: {note: "*"}
          expect: {count: 0}
        - calls: {in_this_order: [{rpc: CreateVolume}, {rpc: ControllerGetNodeInfo}]}
        """
    )
    (order,) = failures.pop(10)
    assert order.startswith("expected, at position 2 of 2, a call with rpc=")
    assert failures == {
        8: ["found 1 matching call, expected > 1"],
        9: [
            (
                "found 1 matching call, expected == 0 "
                "(field-value: reason must not be set without node_id)"
            )
        ],
    }


def test_wait_for_calls_returns_on_a_match_or_times_out() -> None:
    failures = mismatches(
        """
        - refresh: {node: i-1}
        - wait_for_calls: {rpc: ControllerGetNodeInfo}
        - wait_for_calls: {rpc: ControllerGetNodeInfo, count: 2, timeout: 1h}
        - hold: {rpc: ControllerGetNodeInfo, barrier: gate}
        - wait_for_calls: {barrier: gate, timeout: 1h}
        """
    )
    assert set(failures) == {3, 5}
    assert failures[3][0].startswith("timed out after 3600 s: found 1 of 2 calls with rpc=")
    assert failures[5] == ["0 of 1 call held at barrier 'gate' after 3600 s"]


def test_step_summary_shows_the_call_count() -> None:
    (result,) = play_steps("- {calls: {rpc: DeleteVolume}, expect: {count: '<= 2'}}")
    assert result.outcome.summary(()) == "count: 0"
    assert json.dumps(result.outcome.fields) == '{"count": 0}'


def test_story_can_use_a_real_instance_type_that_the_provider_resolves() -> None:
    assert_passes(
        """
        - add_instance: {id: i-1, type: m5.xlarge}
        - register: {node: i-1}
        """,
        "provider: aws",
    )
