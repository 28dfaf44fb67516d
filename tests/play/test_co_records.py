"""A story's CO keeps records that distinguish CSI-managed volumes from out-of-band attachments."""

from __future__ import annotations

import pytest

from tests.play.stories import assert_passes

CLOUD = """
    instance_types: {t: {slots: 3}}
    instances:
      - {id: i-1, type: t, published: [vol-1, vol-2], boot_disk: vol-boot}
      - {id: i-2, type: t, attached: [vol-manual]}
    disks: [{id: vol-x}, {id: vol-y}, {id: vol-shared, max_attachments: 2}]
"""


def test_initially_published_volumes_are_recorded() -> None:
    assert_passes(
        """
        - refresh: {node: i-1}
          expect: {published_volumes: 3, effective_limit: 2}
        - refresh: {node: i-2}
          expect: {published_volumes: 1, effective_limit: 2}
        """,
        CLOUD,
    )


def test_volume_counts_as_csi_managed_from_a_failed_publish_until_unpublish() -> None:
    assert_passes(
        """
        - publish: {node: i-1, volume: vol-x}
          expect: {code: RESOURCE_EXHAUSTED}
        - unpublish: {node: i-1, volume: vol-1}
        # An administrator attaches vol-x. The failed publish above makes it count as CSI-managed.
        - attach: {instance: i-1, disk: vol-x}
        - refresh: {node: i-1}
          expect: {published_volumes: [vol-boot, vol-2, vol-x], effective_limit: 2}
        # A successful unpublish removes the record.
        - unpublish: {node: i-1, volume: vol-x}
        - attach: {instance: i-1, disk: vol-x}
        - refresh: {node: i-1}
          expect: {published_volumes: [vol-boot, vol-2, vol-x], effective_limit: 1}
        """,
        CLOUD,
    )


def test_co_records_published_volumes_per_node() -> None:
    assert_passes(
        """
        - publish: {node: i-1, volume: vol-x}
          expect: {code: RESOURCE_EXHAUSTED}
        - attach: {instance: i-2, disk: vol-x}
        - refresh: {node: i-2}
          expect: {published_volumes: 2, effective_limit: 1}
        """,
        CLOUD,
    )


def test_failed_unpublish_keeps_the_volume_in_the_co_records() -> None:
    assert_passes(
        """
        - set_quota: {detach: {burst: 0, per_second: 0}}
        - unpublish: {node: i-1, volume: vol-1}
          expect: {code: UNAVAILABLE}
        - refresh: {node: i-1}
          expect: {published_volumes: 3, effective_limit: 2}
        - set_quota: {detach: {}}
        - unpublish: {node: i-1, volume: vol-1}
        - attach: {instance: i-1, disk: vol-1}
        - refresh: {node: i-1}
          expect: {published_volumes: 3, effective_limit: 1}
        """,
        CLOUD,
    )


def test_unpublish_from_all_nodes_removes_all_records() -> None:
    assert_passes(
        """
        - unpublish: {node: i-1, volume: vol-1}
        - publish: {node: i-1, volume: vol-shared, access_mode: MULTI_NODE_MULTI_WRITER}
        - publish: {node: i-2, volume: vol-shared, access_mode: MULTI_NODE_MULTI_WRITER}
        - unpublish: {volume: vol-shared}
        - attach: {instance: i-1, disk: vol-shared}
        - attach: {instance: i-2, disk: vol-shared}
        - refresh: {node: i-1}
          expect: {effective_limit: 1}
        - refresh: {node: i-2}
          expect: {effective_limit: 1}
        """,
        CLOUD,
    )


def test_out_of_band_detach_keeps_the_volume_in_the_co_records() -> None:
    assert_passes(
        """
        - detach: {instance: i-1, disk: vol-1}
        - attach: {instance: i-1, disk: vol-1}
        - refresh: {node: i-1}
          expect: {published_volumes: 3, effective_limit: 2}
        """,
        CLOUD,
    )


def test_co_records_survive_a_driver_restart_unless_state_is_lost() -> None:
    assert_passes(
        """
        - publish: {node: i-2, volume: vol-x}
        - unpublish: {node: i-1, volume: vol-1}
        - attach: {instance: i-1, disk: vol-1}
        - restart_driver: {}
        - refresh: {node: i-2}
          expect: {published_volumes: 2, effective_limit: 2}
        - refresh: {node: i-1}
          expect: {published_volumes: 3, effective_limit: 1}
        - restart_driver: {state: lose}
        - refresh: {node: i-1}
          expect: {published_volumes: 3, effective_limit: 2}
        - attach: {instance: i-2, disk: vol-x}
        - refresh: {node: i-2}
          expect: {published_volumes: 2, effective_limit: 1}
        """,
        CLOUD,
    )


def test_unpublish_by_count_prefers_successfully_published_volumes() -> None:
    assert_passes(
        """
        - publish: {node: i-1, volume: vol-x}
          expect: {code: RESOURCE_EXHAUSTED}
        - unpublish: {node: i-1, count: 2}
        - refresh: {node: i-1}
          expect: {published_volumes: [vol-boot]}
        # Only the record of the failed publish remains, and it can be unpublished too.
        - unpublish: {node: i-1, count: 1}
          expect: {OK: 1, cloud_calls: {detach: 1}}
        """,
        CLOUD,
    )


def raw(rpc: str, request: str) -> str:
    return f"call: {{rpc: Controller{rpc}Volume, request: {{volume_id: vol-x, {request}}}}}"


BLOCK = "volume_capability: {block: {}, access_mode: {mode: SINGLE_NODE_WRITER}}"
PUBLISHES = ("publish: {node: i-2, volume: vol-x}", raw("Publish", f"node_id: i-2, {BLOCK}"))
UNPUBLISHES = (
    *("unpublish: {node: i-2, volume: vol-x}", "unpublish: {node: i-2, count: 1}"),
    *(raw("Unpublish", "node_id: i-2"), raw("Unpublish", "")),
)


@pytest.mark.parametrize("unpublish", UNPUBLISHES)
@pytest.mark.parametrize("publish", PUBLISHES)
def test_volume_is_the_cos_from_any_publish_attempt_until_an_unpublish_succeeds(
    publish: str, unpublish: str
) -> None:
    assert_passes(
        f"""
        - add_fault: {{rpc: ControllerPublishVolume, when: after, code: UNAVAILABLE}}
        - add_fault: {{rpc: ControllerUnpublishVolume, times: 1, code: UNAVAILABLE}}
        - {{{publish}, expect: {{code: UNAVAILABLE}}}}
        - {{{unpublish}, expect: {{code: UNAVAILABLE}}}}
        - {{refresh: {{node: i-2}}, expect: {{published_volumes: 2, effective_limit: 2}}}}
        - {unpublish}
        - attach: {{instance: i-2, disk: vol-x}}
        - {{refresh: {{node: i-2}}, expect: {{published_volumes: 2, effective_limit: 1}}}}
        """,
        CLOUD,
    )
