"""Story verbs that act as the CO."""

from __future__ import annotations

import pytest

from mockdriver.co.csi_client import CsiClient
from mockdriver.play.targets import MissingEndpoint, PrivateTarget
from tests.play.stories import assert_passes, mismatches

NODE_SIDE_FLOW = "{capabilities: {node: {NODE_INFO_FROM_CONTROLLER: false}}}"


def test_register_combines_node_and_controller_responses() -> None:
    assert_passes("""
        - register: {node: i-2}
          expect:
            node_id: i-2
            max_volumes_per_node: 4
            published_volumes: []
            effective_limit: 4
            accessible_topology:
              topology.mock.csi.example.com/zone: b
              topology.mock.csi.example.com/region: region-1
            cloud_calls: {describe_instances: 1, describe_types: 1}
    """)


def test_register_uses_the_node_side_flow_without_controller_get_node_info() -> None:
    assert_passes(
        """
        - attach: {instance: i-1, count: 1}
        - publish: {node: i-1, count: 1}
        # 2 = 4 slots - boot disk - out-of-band disk. The CSI volume is not subtracted.
        - register: {node: i-1}
          expect:
            node_id: i-1
            max_volumes_per_node: 2
            effective_limit: 2
            accessible_topology:
              topology.mock.csi.example.com/zone: a
              topology.mock.csi.example.com/region: region-1
        """,
        driver=NODE_SIDE_FLOW,
    )


THROTTLED = """
    instances: [{id: i-1}]
    api: {describe_instances: {burst: 1, per_second: 0.02}}
"""
"""A cloud whose rate limit allows one describe_instances call every 50 seconds.

The driver stops retrying sooner than that, so a throttled RPC fails with UNAVAILABLE.
"""


def test_register_retries_until_the_rate_limit_allows_a_call() -> None:
    assert_passes(
        """
        - refresh: {node: i-1}
        - refresh: {node: i-1}
          expect: {code: UNAVAILABLE}
        - register: {node: i-1}
          expect: {OK: 1, node_id: i-1, cloud_calls: {describe_instances: "> 10"}}
        """,
        THROTTLED,
    )


def test_node_info_step_does_not_retry_a_failed_call() -> None:
    assert_passes(
        """
        - refresh: {node: i-1}
        - node_info: {node: i-1}
          expect: {code: UNAVAILABLE}
        """,
        THROTTLED,
    )


def test_node_info_always_uses_the_node_side_flow() -> None:
    assert_passes("""
        - attach: {instance: i-1, count: 1}
        - node_info: {node: i-1}
          expect: {node_id: i-1, max_volumes_per_node: 2, effective_limit: 2}
        - refresh: {node: i-1}
          expect: {max_volumes_per_node: 4, effective_limit: 2}
    """)


def test_publish_step_creates_volumes_and_excludes_that_from_its_cloud_call_counts() -> None:
    assert_passes("""
        - publish: {node: i-2, count: 3}
          expect: {OK: 3, cloud_calls: {create_disk: 0, describe_disks: 0, attach: 3}}
        - refresh: {node: i-2}
          expect: {published_volumes: [vol-00000001, vol-00000002, vol-00000003]}
    """)


def test_publish_continues_after_a_failed_call() -> None:
    assert_passes("""
        - publish: {node: i-2, count: 6}
          expect: {OK: 4, RESOURCE_EXHAUSTED: 2}
        - publish: {node: i-1, count: 7, concurrent: true}
          expect: {OK: 3, RESOURCE_EXHAUSTED: 4}
    """)


def test_publish_accepts_a_disk_id_or_a_volume_name() -> None:
    assert_passes("""
        - create_volume: {name: data, zone: a}
          expect: {volume_id: vol-00000001}
        - publish: {node: i-1, volume: data}
        - publish: {node: i-1, volume: vol-00000001}
        - refresh: {node: i-1}
          expect: {published_volumes: [vol-boot, vol-00000001]}
        - publish: {node: i-1, volume: never-made}
          expect: {code: NOT_FOUND}
    """)


def test_publish_reports_why_volume_creation_failed() -> None:
    steps = """
        - publish: {node: i-1, count: 2}
          expect: {OK: 2}
    """
    driver = "{capabilities: {controller: {CREATE_DELETE_VOLUME: false}}}"

    failures = mismatches(steps, driver=driver)

    assert list(failures) == [1]
    assert failures[1][0].startswith(
        "codes are none, expected OK: 2 (UNIMPLEMENTED: CreateVolume needs"
    )


SHARED = """
    instances: [{id: i-1}, {id: i-2}, {id: i-3}]
    disks: [{id: vol-shared, max_attachments: 2}]
"""


def test_unpublish_targets_one_node_or_all_nodes() -> None:
    assert_passes(
        """
        - publish: {node: i-1, volume: vol-shared, access_mode: MULTI_NODE_MULTI_WRITER}
        - publish: {node: i-2, volume: vol-shared, access_mode: MULTI_NODE_MULTI_WRITER}
        - publish: {node: i-3, volume: vol-shared, access_mode: MULTI_NODE_MULTI_WRITER}
          expect: {code: FAILED_PRECONDITION}
        - unpublish: {node: i-1, volume: vol-shared}
        - refresh: {node: i-1}
          expect: {published_volumes: 0}
        - refresh: {node: i-2}
          expect: {published_volumes: [vol-shared]}
        - publish: {node: i-3, volume: vol-shared, access_mode: MULTI_NODE_MULTI_WRITER}
        - unpublish: {volume: vol-shared}
          expect: {OK: 1}
        - refresh: {node: i-2}
          expect: {published_volumes: 0}
        - refresh: {node: i-3}
          expect: {published_volumes: 0}
        """,
        SHARED,
    )


def test_unpublish_sends_the_given_or_default_reason() -> None:
    assert_passes("""
        - unpublish: {node: i-1, volume: v}
        - unpublish: {volume: v}
        - calls: {request: {node_id: i-1, reason: NODE_CLEANUP_SUCCEEDED}}
          expect: {count: 1}
        - calls: {request: {node_id: "", reason: UNKNOWN}}
          expect: {count: 1}
        - calls: {note: "*"}
          expect: {count: 0}
        - unpublish: {node: i-1, volume: v, reason: NODE_OUT_OF_SERVICE}
        - unpublish: {node: i-1, volume: v, reason: UNKNOWN}
        - unpublish: {volume: v, reason: 77}
        - calls:
            in_this_order:
              - {request: {reason: NODE_OUT_OF_SERVICE}}
              - {request: {node_id: i-1, reason: UNKNOWN}}
              - {request: {node_id: "", reason: 77}, note: without node_id}
    """)


def test_unpublish_by_count_selects_recorded_volumes() -> None:
    assert_passes("""
        - publish: {node: i-2, count: 4, concurrent: true}
        - unpublish: {node: i-2, count: 1}
        - unpublish: {node: i-2, count: 2, concurrent: true}
          expect: {OK: 2, cloud_calls: {detach: 2}}
        - refresh: {node: i-2}
          expect: {published_volumes: 1}
    """)


def test_unpublish_fails_if_count_exceeds_the_recorded_volumes() -> None:
    steps = """
        - publish: {node: i-2, count: 1}
        - unpublish: {node: i-2, count: 2}
    """

    assert mismatches(steps) == {2: ["cannot unpublish 2 volumes: the CO knows of 1 on i-2"]}


def test_create_volume_requests_the_given_size_and_zone() -> None:
    assert_passes("""
        - create_volume: {name: rounded, required_bytes: 1073741825}
          expect: {capacity_bytes: 2147483648}
        - create_volume: {name: limited, limit_bytes: 1073741824}
          expect: {capacity_bytes: 1073741824}
        - create_volume: {name: between, required_bytes: 1073741825, limit_bytes: 2147483647}
          expect: {code: OUT_OF_RANGE}
        - create_volume: {name: below, required_bytes: -1}
          expect: {code: INVALID_ARGUMENT}
        - create_volume: {name: there, zone: b}
          expect:
            accessible_topology:
              topology.mock.csi.example.com/zone: b
              topology.mock.csi.example.com/region: region-1
        - create_volume: {name: nowhere, zone: c}
          expect: {code: RESOURCE_EXHAUSTED}
    """)


def test_publish_continues_with_the_volumes_that_were_created() -> None:
    failures = mismatches(
        """
        - set_quota: {create_disk: {burst: 3, per_second: 0}}
        - publish: {node: i-1, count: 5}
          expect: {OK: 3}
        - publish: {node: i-1, count: 1}
        """,
        "instances: [{id: i-1}]",
    )
    assert list(failures) == [3]
    assert failures[3][0].startswith("1 volume could not be created: UNAVAILABLE: ")


def test_step_fails_if_the_server_has_no_controller_endpoint(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    def no_controller(target: PrivateTarget) -> CsiClient:
        raise MissingEndpoint("no controller here")

    monkeypatch.setattr(PrivateTarget, "controller", no_controller)

    assert mismatches("- publish: {node: i-1, count: 1}\n- refresh: {node: i-1}") == {
        1: ["no controller here"],
        2: ["no controller here"],
    }


def test_call_invokes_any_rpc_and_resolves_created_resources_by_name() -> None:
    capability = "{mount: {}, access_mode: {mode: SINGLE_NODE_WRITER}}"
    assert_passes(f"""
        - create_volume: {{name: data}}
        - call: {{rpc: CreateSnapshot, request: {{name: nightly, source_volume_id: data}}}}
        - call:
            rpc: CreateVolume
            request:
              name: restored
              volume_capabilities: [{capability}]
              volume_content_source: {{snapshot: {{snapshot_id: nightly}}}}
        - publish: {{node: i-1, volume: restored}}
        - call:
            rpc: CreateVolumeGroupSnapshot
            request: {{name: both, source_volume_ids: [data, restored]}}
        - call: {{rpc: GetMetadataAllocated, request: {{snapshot_id: nightly}}}}
        - call: {{rpc: DeleteSnapshot, request: {{snapshot_id: nightly}}}}
        - call: {{rpc: GetSnapshot, request: {{snapshot_id: nightly}}}}
          expect: {{code: NOT_FOUND}}
        - call: {{rpc: GetVolumeGroupSnapshot, request: {{group_snapshot_id: both}}}}
          expect: {{code: INVALID_ARGUMENT}}
    """)


def test_call_step_is_sent_to_the_given_node() -> None:
    assert_passes("""
        - create_volume: {name: data}
        - publish: {node: i-1, volume: data}
        - call: {rpc: NodeGetVolumeHealth, node: i-1, request: {volume_id: data}}
        - call: {rpc: NodeGetVolumeHealth, node: i-2, request: {volume_id: data}}
          expect: {code: NOT_FOUND}
    """)
