"""Repeated and rejected Node calls keep the mount table and the files in agreement."""

from unittest.mock import Mock

import pytest

from mockdriver.cloud.errors import ChangeNotKept
from mockdriver.mounts.targets import Targets
from mockdriver.request_errors import NodeUnavailable
from tests.driver.small_driver import Mode, assert_ok
from tests.driver.small_node import SmallNode
from tests.mounts.bound_node import capability_for


@pytest.fixture
def node(tmp_path):
    return SmallNode(tmp_path)


def test_repeated_publish_restores_a_missing_target(node):
    node.stage_and_publish().target.rmdir()
    assert_ok(node.publish())
    assert node.target.is_dir()


def test_repeated_publish_does_not_restore_a_missing_target_after_a_detach(node):
    node.stage_and_publish().target.rmdir()
    assert_ok(node.driver.unpublish("vol-1"))
    assert node.publish().code == "FAILED_PRECONDITION"


def test_repeated_stage_fails_if_the_staging_directory_is_missing(node):
    node.stage_and_publish().staging.rmdir()
    assert node.stage().code == "FAILED_PRECONDITION"


@pytest.mark.parametrize("group", ["2000", ""])
def test_repeated_stage_accepts_a_different_mount_group(node, group):
    assert_ok(node.stage(volume_capability=capability_for("directory", group="1000")))
    assert node.stage(volume_capability=capability_for("directory", group=group)).ok


@pytest.mark.parametrize("field", ["volume_context", "secrets"])
def test_republish_with_new_service_account_tokens_keeps_the_volume_files(node, field):
    (node.stage_and_publish().target / "file").write_text("hello")
    for token in ("first", "second"):
        assert_ok(node.publish(**{field: {"csi.storage.k8s.io/serviceAccount.tokens": token}}))
    assert (node.target / "file").read_text() == "hello"


def fail_to_save(*_):
    raise ChangeNotKept("database or disk is full")


def test_node_unpublish_keeps_the_target_if_saving_state_fails(node):
    (node.stage_and_publish().target / "file").touch()
    node.driver.driver.mounts.persist = fail_to_save
    assert node.unpublish().code == "UNAVAILABLE"
    assert (node.target / "file").exists()


def test_node_publish_creates_no_target_if_saving_state_fails(node):
    assert_ok(node.stage())
    node.driver.driver.mounts.persist = fail_to_save
    assert node.publish().code == "UNAVAILABLE"
    assert not node.target.exists()


def test_failed_publish_is_removed_from_the_saved_state(node):
    assert_ok(node.stage())
    saved = {}
    node.driver.driver.mounts.persist = lambda _node, _part, key, entry: saved.update({key: entry})
    node.target.write_text("occupied")
    assert node.publish().code == "FAILED_PRECONDITION"
    assert saved == {str(node.target): None}


@pytest.mark.parametrize(
    ("capability", "code"),
    [
        (capability_for("ext4"), "OK"),
        (capability_for("directory"), "OK"),
        (capability_for("xfs"), "INVALID_ARGUMENT"),
        (capability_for("block"), "INVALID_ARGUMENT"),
        (capability_for("ext4", mode=Mode.MULTI_NODE_MULTI_WRITER), "INVALID_ARGUMENT"),
    ],
)
def test_node_expand_requires_a_compatible_volume_capability(node, capability, code):
    assert_ok(node.stage(volume_capability=capability_for("ext4")))
    response = node.driver.call_with_fields(
        "NodeExpandVolume",
        volume_id="vol-1",
        volume_path=str(node.staging),
        volume_capability=capability,
    )
    assert response.code == code


def test_repeated_stage_and_publish_succeed_after_a_forced_detach(node):
    assert_ok(node.stage_and_publish().driver.unpublish("vol-1"))
    assert [node.stage().code, node.publish().code] == ["OK", "OK"]


def test_publish_whose_result_was_lost_keeps_its_path_until_a_retry_confirms_it(tmp_path):
    targets = Mock(wraps=Targets())
    targets.publish.side_effect = [NodeUnavailable("the agent is gone"), None]
    node = SmallNode(tmp_path, targets=targets)
    assert_ok(node.stage())
    assert node.publish().code == "UNAVAILABLE"
    assert node.publish(readonly=True).code == "ALREADY_EXISTS"
    assert [node.publish().code, node.publish().code] == ["OK", "OK"]
    assert targets.publish.call_count == 2


def test_target_of_an_earlier_process_can_be_expanded(tmp_path):
    targets = Mock(wraps=Targets())
    targets.is_published.return_value = True
    node = SmallNode(tmp_path, targets=targets)
    response = node.driver.call_with_fields(
        "NodeExpandVolume",
        volume_id=node.attach_shared(),
        volume_path=str(node.target),
        volume_capability=capability_for("ext4", mode=Mode.MULTI_NODE_MULTI_WRITER),
    )
    assert response.code == "OK"
