"""Staging and publishing on a node: preconditions, error codes and error precedence."""

from __future__ import annotations

from collections.abc import Callable
from pathlib import Path
from unittest.mock import Mock

import pytest

from mockdriver.cloud import AttachmentState, Transition
from mockdriver.co.calling import CallResult
from mockdriver.driver.capabilities import (
    NODE_SINGLE_NODE_MULTI_WRITER,
    STAGE_UNSTAGE_VOLUME,
)
from mockdriver.mounts.targets import Targets
from tests.cloud.small_region import SmallRegion
from tests.driver.small_driver import AccessMode, Mode, SmallDriver, assert_ok, capability
from tests.driver.small_node import BLOCK, SmallNode

READER = capability(Mode.SINGLE_NODE_READER_ONLY)
MULTI_WRITER = capability(Mode.MULTI_NODE_MULTI_WRITER)
NEW_MODES = [Mode.SINGLE_NODE_SINGLE_WRITER, Mode.SINGLE_NODE_MULTI_WRITER]
HELD = Transition(held=True)


every_call = pytest.mark.parametrize(
    "call",
    [SmallNode.stage, SmallNode.unstage, SmallNode.publish, SmallNode.unpublish, SmallNode.stats],
    ids=lambda call: call.__name__,
)


@pytest.fixture
def node(tmp_path: Path) -> SmallNode:
    return SmallNode(tmp_path)


# --------------------------------------------------------------------------------------- staging


def test_restaging_with_a_different_capability_returns_already_exists(
    node: SmallNode,
) -> None:
    assert_ok(node.stage())
    assert node.stage(volume_capability=READER).code == "ALREADY_EXISTS"
    assert node.stage(volume_capability=BLOCK).code == "ALREADY_EXISTS"
    assert node.stage().ok


# ------------------------------------------------------------------------------------ preconditions


def test_publish_requires_the_volume_to_be_staged_at_the_given_path(node: SmallNode) -> None:
    result = node.publish()
    assert result.code == "FAILED_PRECONDITION"
    assert result.message == (
        f"staging_target_path: volume 'vol-1' is not staged at '{node.staging}'"
    )
    assert_ok(node.stage())
    assert node.publish(staging=node.pods).code == "FAILED_PRECONDITION"
    assert node.publish().ok


def test_publish_needs_no_staging_without_the_stage_capability(tmp_path: Path) -> None:
    node = SmallNode(tmp_path, switches={STAGE_UNSTAGE_VOLUME: False})
    assert node.publish(staging="").ok
    assert node.stage().code == "UNIMPLEMENTED"


@pytest.mark.parametrize("call", [SmallNode.stage, SmallNode.publish], ids=["stage", "publish"])
def test_stage_and_publish_require_the_volume_to_be_attached(
    call: Callable[..., CallResult], node: SmallNode
) -> None:
    for volume in (node.attach("vol-there", "i-2"), node.driver.region.add_disk("vol-nowhere")):
        result = call(node, volume)
        assert result.code == "FAILED_PRECONDITION"
        assert result.message == (
            f"volume '{volume}' is not attached to node 'i-1'; call ControllerPublishVolume first, "
            "or set driver.attach_on_stage for attachRequired: false"
        )


def test_node_volume_calls_make_no_cloud_api_calls(node: SmallNode) -> None:
    before = node.driver.cloud_calls()
    assert_ok(node.stage_and_publish().stats())
    assert_ok(node.unpublish())
    assert_ok(node.unstage())
    assert node.driver.cloud_calls() == before


# --------------------------------------------------------------------------------- error precedence


@pytest.mark.parametrize(
    "call",
    [
        lambda node: node.stage("vol-no-such", "relative"),
        lambda node: node.unstage("vol-no-such", "relative"),
        lambda node: node.publish("vol-no-such", "relative", staging=""),
        lambda node: node.publish("vol-no-such", staging="relative"),
        lambda node: node.unpublish("vol-no-such", "relative"),
    ],
    ids=["stage", "unstage", "publish", "publish-staging", "unpublish"],
)
def test_invalid_path_takes_precedence_over_not_found(
    call: Callable[[SmallNode], CallResult], node: SmallNode
) -> None:
    assert call(node).code == "INVALID_ARGUMENT"


@every_call
def test_node_rpc_on_an_unknown_volume_returns_not_found(
    call: Callable[[SmallNode, str], CallResult], node: SmallNode
) -> None:
    result = call(node, "vol-no-such")
    assert (result.code, result.message) == ("NOT_FOUND", "disk 'vol-no-such' does not exist")


def test_already_exists_takes_precedence_over_an_unsupported_access_mode(node: SmallNode) -> None:
    node.stage_and_publish()
    assert node.stage(volume_capability=MULTI_WRITER).code == "ALREADY_EXISTS"
    assert node.publish(volume_capability=MULTI_WRITER).code == "ALREADY_EXISTS"


# --------------------------------------------------------------------------------- repeated publish

ALLOWS_MULTIPLE_TARGETS = {
    Mode.SINGLE_NODE_WRITER: False,
    Mode.SINGLE_NODE_READER_ONLY: False,
    Mode.SINGLE_NODE_SINGLE_WRITER: False,
    Mode.SINGLE_NODE_MULTI_WRITER: True,
    Mode.MULTI_NODE_READER_ONLY: True,
    Mode.MULTI_NODE_SINGLE_WRITER: True,
    Mode.MULTI_NODE_MULTI_WRITER: True,
}
"""Whether each access mode allows a volume to be published at several targets on one node."""

LEGACY_ALLOWS_MULTIPLE_TARGETS = {
    mode: multiple_targets
    for mode, multiple_targets in ALLOWS_MULTIPLE_TARGETS.items()
    if mode not in NEW_MODES
}
"""ALLOWS_MULTIPLE_TARGETS for a driver without the SINGLE_NODE_MULTI_WRITER capability."""


def publish_twice(
    node: SmallNode, mode: AccessMode, *, same_target: bool, same_arguments: bool
) -> str:
    """Publish a multi-attach volume twice, and return the status code of the second call."""
    volume = node.attach_shared()
    node.stage_and_publish(volume, mode)
    path = node.target if same_target else node.pods / "other"
    readonly = not same_arguments
    return node.publish(volume, path, volume_capability=capability(mode), readonly=readonly).code


def expected_code(multiple_targets: bool, *, same_target: bool, same_arguments: bool) -> str:
    """Return the code that the CSI spec's tables require for a second NodePublishVolume."""
    if same_target:
        return "OK" if same_arguments else "ALREADY_EXISTS"
    return "OK" if multiple_targets else "FAILED_PRECONDITION"


@pytest.mark.parametrize("same_arguments", [True, False], ids=["P1=P2", "P1!=P2"])
@pytest.mark.parametrize("same_target", [True, False], ids=["T1=T2", "T1!=T2"])
@pytest.mark.parametrize("mode", ALLOWS_MULTIPLE_TARGETS, ids=Mode.Mode.Name)
def test_second_publish_follows_the_spec_with_single_node_multi_writer(
    mode: AccessMode, same_target: bool, same_arguments: bool, node: SmallNode
) -> None:
    case = {"same_target": same_target, "same_arguments": same_arguments}
    assert publish_twice(node, mode, **case) == expected_code(ALLOWS_MULTIPLE_TARGETS[mode], **case)


@pytest.mark.parametrize("same_arguments", [True, False], ids=["P1=P2", "P1!=P2"])
@pytest.mark.parametrize("same_target", [True, False], ids=["T1=T2", "T1!=T2"])
@pytest.mark.parametrize("mode", LEGACY_ALLOWS_MULTIPLE_TARGETS, ids=Mode.Mode.Name)
def test_second_publish_follows_the_spec_without_single_node_multi_writer(
    mode: AccessMode, same_target: bool, same_arguments: bool, tmp_path: Path
) -> None:
    node = SmallNode(tmp_path, switches={NODE_SINGLE_NODE_MULTI_WRITER: False})
    case = {"same_target": same_target, "same_arguments": same_arguments}
    assert publish_twice(node, mode, **case) == expected_code(
        LEGACY_ALLOWS_MULTIPLE_TARGETS[mode], **case
    )


# -------------------------------------------------------------------------------------- unpublish


def test_unpublishing_an_unknown_volume_leaves_another_volumes_target_intact(
    node: SmallNode,
) -> None:
    assert node.stage_and_publish().unpublish("vol-no-such").code == "NOT_FOUND"
    assert node.target.is_dir()


# --------------------------------------------------------------------- missing instance, boot disks


@every_call
def test_volume_calls_fail_on_a_node_without_an_instance(
    call: Callable[..., CallResult], tmp_path: Path
) -> None:
    result = call(SmallNode(tmp_path, driver=SmallDriver(node=None), with_volume=False), node=None)
    assert result.code == "FAILED_PRECONDITION"
    assert "no instance" in result.message


@every_call
def test_node_rpc_on_a_boot_disk_returns_not_found(
    call: Callable[[SmallNode, str], CallResult], tmp_path: Path
) -> None:
    region = SmallRegion()
    region.add_instance("i-1", boot_disk="vol-boot")
    assert call(SmallNode(tmp_path, region=region), "vol-boot").code == "NOT_FOUND"


# ------------------------------------------------------------- SINGLE_NODE_MULTI_WRITER on and off


@pytest.mark.parametrize("mode", NEW_MODES, ids=Mode.Mode.Name)
def test_single_node_single_and_multi_writer_modes_require_the_node_capability(
    mode: AccessMode, tmp_path: Path
) -> None:
    node = SmallNode(tmp_path, switches={NODE_SINGLE_NODE_MULTI_WRITER: False})
    for result in (
        node.stage(volume_capability=capability(mode)),
        node.publish("vol-no-such", volume_capability=capability(mode)),
        node.driver.call_with_fields(
            "NodeExpandVolume",
            volume_id="vol-1",
            volume_path="/a",
            volume_capability=capability(mode),
        ),
    ):
        assert result.code == "INVALID_ARGUMENT"
        assert result.message == (
            f"volume_capability.access_mode.mode: {Mode.Mode.Name(mode)} needs the capability "
            "node.SINGLE_NODE_MULTI_WRITER, which is off"
        )
    assert node.driver.publish("vol-1", mode=mode).ok  # the controller capability is still on


# ----------------------------------------------------------------------------------- without mounts


def test_node_rpcs_with_mounts_disabled_return_the_usual_codes_and_touch_no_files(
    tmp_path: Path,
) -> None:
    node = SmallNode(tmp_path, targets=Targets())
    before = sorted(tmp_path.rglob("*"))
    missing_target = "/no-such-directory/target"
    assert_ok(node.stage(path="/no-such-directory"))
    assert_ok(node.publish(path=missing_target, staging="/no-such-directory"))
    assert node.publish(path=missing_target, staging="/no-such-directory").ok
    assert node.publish(path=missing_target, staging="/x", readonly=True).code == "ALREADY_EXISTS"
    assert assert_ok(node.stats(path=missing_target)).usage[0].used == 0
    assert_ok(node.unpublish(path=missing_target))
    assert node.stats(path=missing_target).code == "NOT_FOUND"
    assert_ok(node.unstage(path="/no-such-directory"))
    assert node.unpublish("vol-no-such", missing_target).code == "NOT_FOUND"
    assert sorted(tmp_path.rglob("*")) == before


def test_stage_requires_a_finished_attach_and_a_mode_that_the_disk_allows(node: SmallNode) -> None:
    assert node.stage(volume_capability=MULTI_WRITER).code == "FAILED_PRECONDITION"
    node.driver.operator.change_attachment("vol-1", "i-1", state=AttachmentState.ATTACHING)
    assert node.stage().code == "FAILED_PRECONDITION"


def test_staging_path_of_a_later_call_is_validated(node: SmallNode) -> None:
    node.stage_and_publish()
    assert node.publish(staging="relative").code == "INVALID_ARGUMENT"
    assert node.publish(staging="").message.startswith("staging_target_path: is required")
    paths = {"volume_path": str(node.target), "staging_target_path": "relative"}
    result = node.driver.call_with_fields("NodeGetVolumeStats", volume_id="vol-1", **paths)
    assert result.code == "INVALID_ARGUMENT"


@pytest.mark.parametrize(
    ("mode", "attached_readonly", "writable"),
    [
        (Mode.SINGLE_NODE_WRITER, False, True),
        (Mode.SINGLE_NODE_WRITER, True, False),
        (Mode.SINGLE_NODE_READER_ONLY, False, False),
    ],
)
def test_target_is_read_only_if_the_mode_or_the_attachment_is(
    mode: AccessMode, attached_readonly: bool, writable: bool, tmp_path: Path
) -> None:
    targets = Mock(wraps=Targets())
    node = SmallNode(tmp_path, targets=targets)
    assert_ok(node.driver.publish("vol-1", mode=mode, readonly=attached_readonly))
    node.stage_and_publish(mode=mode)
    assert targets.publish.call_args.args[0].use.writable == writable


def test_calls_ignore_the_target_of_another_volume(tmp_path: Path) -> None:
    targets = Mock(wraps=Targets())
    node = SmallNode(tmp_path, targets=targets).stage_and_publish()
    assert node.stats(node.attach("vol-2")).code == "NOT_FOUND"
    assert node.unpublish("vol-2").ok
    targets.unpublish.assert_not_called()
