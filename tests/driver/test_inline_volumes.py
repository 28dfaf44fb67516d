"""Inline ephemeral volumes, requested as the kubelet requests them."""

import pytest

from tests.driver.small_driver import GIB, assert_ok
from tests.driver.small_node import BLOCK, EPHEMERAL_KEY, SmallNode, publish_inline

KUBELET_ID = "csi-" + "0123abcd" * 8


@pytest.fixture
def node(tmp_path):
    return SmallNode(tmp_path)


@pytest.mark.parametrize("volume", ["csi-abc", "scratch"])
def test_inline_volume_exists_from_publish_to_unpublish(node, volume):
    before = node.driver.cloud_calls()
    assert_ok(publish_inline(node, volume))
    (node.target / "file").write_text("hello")
    assert_ok(publish_inline(node, volume))

    usage = assert_ok(node.stats(volume)).usage[0]
    assert (usage.total, usage.used) == (GIB, 5)
    assert node.driver.call_with_fields("NodeGetVolumeHealth", volume_id=volume).ok
    assert_ok(node.unpublish(volume))
    assert not node.target.exists()
    assert node.stats(volume).code == "NOT_FOUND"
    assert node.driver.cloud_calls() == before
    assert not any(entry.notes for entry in node.driver.journal.entries())


def test_inline_volume_unpublish_is_idempotent(node):
    assert_ok(publish_inline(node))
    assert [node.unpublish("csi-abc").code for _ in range(2)] == ["OK", "OK"]


@pytest.mark.parametrize(
    ("volume", "context", "code"),
    [
        (KUBELET_ID, {}, "OK"),
        (KUBELET_ID, {EPHEMERAL_KEY: "false"}, "NOT_FOUND"),
        ("csi-a", {}, "NOT_FOUND"),
    ],
)
def test_inline_volume_is_recognized_by_its_id_without_pod_info(node, volume, context, code):
    assert node.publish(volume, staging="", volume_context=context).code == code


def test_cloud_disk_is_never_treated_as_an_inline_volume(node):
    assert publish_inline(node, "vol-1").code == "FAILED_PRECONDITION"


def test_inline_volume_rejects_block_access_and_expansion(node):
    assert publish_inline(node, volume_capability=BLOCK).code == "INVALID_ARGUMENT"
    assert_ok(publish_inline(node))
    response = node.driver.call_with_fields(
        "NodeExpandVolume", volume_id="csi-abc", volume_path=str(node.target)
    )
    assert response.code == "INVALID_ARGUMENT"


def test_id_of_the_kubelet_is_not_inline_with_a_staging_path(node):
    assert node.publish(KUBELET_ID).code == "NOT_FOUND"


def test_removed_disk_is_not_taken_for_an_inline_volume(node):
    assert_ok(publish_inline(node.stage_and_publish(), path=node.pods / "inline"))
    node.driver.operator.remove_disk("vol-1", force=True)
    assert node.stats().code == "NOT_FOUND"
