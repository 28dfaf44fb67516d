"""NodeStageVolume and its kin: what is noted, what is refused, and in which order."""

from __future__ import annotations

from collections.abc import Callable
from pathlib import Path

import pytest

from mockdriver.cloud import Instance, Transition
from mockdriver.co.calling import CallResult
from mockdriver.driver.capabilities import (
    NODE_SINGLE_NODE_MULTI_WRITER,
    STAGE_UNSTAGE_VOLUME,
)
from mockdriver.driver.mounts.targets import Targets
from tests.cloud.small_region import ZONE, SmallRegion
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


def test_staging_again_for_something_else_exists_already_and_changes_nothing(
    node: SmallNode,
) -> None:
    assert_ok(node.stage())
    assert node.stage(wanted=READER).code == "ALREADY_EXISTS"
    assert node.stage(wanted=BLOCK).code == "ALREADY_EXISTS"
    assert node.stage().ok


# ------------------------------------------------------------------------------- what comes first


def test_a_volume_is_published_from_where_it_is_staged(node: SmallNode) -> None:
    answer = node.publish()
    assert answer.code == "FAILED_PRECONDITION"
    assert answer.message == (
        f"staging_target_path: volume 'vol-1' is not staged at '{node.staging}'"
    )
    assert_ok(node.stage())
    assert node.publish(staging=node.pods).code == "FAILED_PRECONDITION"
    assert node.publish().ok


def test_without_the_stage_capability_no_staging_is_needed(tmp_path: Path) -> None:
    node = SmallNode(tmp_path, switches={STAGE_UNSTAGE_VOLUME: False})
    assert node.publish(staging="").ok
    assert node.stage().code == "UNIMPLEMENTED"


@pytest.mark.parametrize("call", [SmallNode.stage, SmallNode.publish], ids=["stage", "publish"])
def test_a_volume_that_is_not_attached_here_cannot_be_used(
    call: Callable[..., CallResult], node: SmallNode
) -> None:
    for volume in (node.attach("vol-there", "i-2"), node.driver.region.add_disk("vol-nowhere")):
        answer = call(node, volume)
        assert answer.code == "FAILED_PRECONDITION"
        assert answer.message == (
            f"volume '{volume}' is not attached to node 'i-1'; call ControllerPublishVolume first"
        )


def test_looks_of_a_node_are_no_calls_of_the_cloud_s_api(node: SmallNode) -> None:
    before = node.driver.cloud_calls()
    assert_ok(node.use().stats())
    assert_ok(node.unpublish())
    assert_ok(node.unstage())
    assert node.driver.cloud_calls() == before


# ------------------------------------------------------------------------------------- the order


@pytest.mark.parametrize(
    "answer_of",
    [
        lambda node: node.stage("vol-no-such", "relative"),
        lambda node: node.unstage("vol-no-such", "relative"),
        lambda node: node.publish("vol-no-such", "relative", staging=""),
        lambda node: node.publish("vol-no-such", staging="relative"),
        lambda node: node.unpublish("vol-no-such", "relative"),
    ],
    ids=["stage", "unstage", "publish", "publish-staging", "unpublish"],
)
def test_an_invalid_path_comes_before_a_volume_that_does_not_exist(
    answer_of: Callable[[SmallNode], CallResult], node: SmallNode
) -> None:
    assert answer_of(node).code == "INVALID_ARGUMENT"


@every_call
def test_a_volume_that_does_not_exist_is_not_found(
    call: Callable[[SmallNode, str], CallResult], node: SmallNode
) -> None:
    answer = call(node, "vol-no-such")
    assert (answer.code, answer.message) == ("NOT_FOUND", "disk 'vol-no-such' does not exist")


def test_what_is_there_already_comes_before_more_than_the_volume_has(node: SmallNode) -> None:
    node.use()
    assert node.stage(wanted=MULTI_WRITER).code == "ALREADY_EXISTS"
    assert node.publish(wanted=MULTI_WRITER).code == "ALREADY_EXISTS"


# --------------------------------------------------------------------------- the second publishing

TABLE = {
    Mode.SINGLE_NODE_WRITER: False,
    Mode.SINGLE_NODE_READER_ONLY: False,
    Mode.SINGLE_NODE_SINGLE_WRITER: False,
    Mode.SINGLE_NODE_MULTI_WRITER: True,
    Mode.MULTI_NODE_READER_ONLY: True,
    Mode.MULTI_NODE_SINGLE_WRITER: True,
    Mode.MULTI_NODE_MULTI_WRITER: True,
}
"""Whether a volume in this mode can be at several targets of one node."""

TABLE_WITHOUT = {mode: several for mode, several in TABLE.items() if mode not in NEW_MODES}
"""The same for a driver without SINGLE_NODE_MULTI_WRITER."""


def published_twice(
    node: SmallNode, mode: AccessMode, *, same_target: bool, same_arguments: bool
) -> str:
    """Publish a shared volume twice, and return the second code."""
    volume = node.attach_shared()
    node.use(volume, mode)
    path = node.target if same_target else node.pods / "other"
    readonly = not same_arguments
    return node.publish(volume, path, wanted=capability(mode), readonly=readonly).code


def expected(several: bool, *, same_target: bool, same_arguments: bool) -> str:
    """Return the code that the tables of NodePublishVolume have."""
    if same_target:
        return "OK" if same_arguments else "ALREADY_EXISTS"
    return "OK" if several else "FAILED_PRECONDITION"


@pytest.mark.parametrize("same_arguments", [True, False], ids=["P1=P2", "P1!=P2"])
@pytest.mark.parametrize("same_target", [True, False], ids=["T1=T2", "T1!=T2"])
@pytest.mark.parametrize("mode", TABLE, ids=Mode.Mode.Name)
def test_a_second_publishing_has_the_code_of_the_second_table(
    mode: AccessMode, same_target: bool, same_arguments: bool, node: SmallNode
) -> None:
    how = {"same_target": same_target, "same_arguments": same_arguments}
    assert published_twice(node, mode, **how) == expected(TABLE[mode], **how)


@pytest.mark.parametrize("same_arguments", [True, False], ids=["P1=P2", "P1!=P2"])
@pytest.mark.parametrize("same_target", [True, False], ids=["T1=T2", "T1!=T2"])
@pytest.mark.parametrize("mode", TABLE_WITHOUT, ids=Mode.Mode.Name)
def test_without_the_capability_it_has_that_of_the_first_table(
    mode: AccessMode, same_target: bool, same_arguments: bool, tmp_path: Path
) -> None:
    node = SmallNode(tmp_path, switches={NODE_SINGLE_NODE_MULTI_WRITER: False})
    how = {"same_target": same_target, "same_arguments": same_arguments}
    assert published_twice(node, mode, **how) == expected(TABLE_WITHOUT[mode], **how)


# -------------------------------------------------------------------------------------- unpublish


def test_a_volume_that_does_not_exist_is_not_found_at_a_target_of_another(node: SmallNode) -> None:
    assert node.use().unpublish("vol-no-such").code == "NOT_FOUND"
    assert node.target.is_dir()


# -------------------------------------------------------------------------- several nodes, or none


@every_call
def test_a_node_service_on_no_instance_has_no_volumes(
    call: Callable[..., CallResult], tmp_path: Path
) -> None:
    driver = SmallDriver(node=None)
    driver.operator.add_instance(Instance(id="i-1", zone=ZONE))
    answer = call(SmallNode(tmp_path, driver=driver), node=None)
    assert answer.code == "FAILED_PRECONDITION"
    assert "no instance" in answer.message


@every_call
def test_a_boot_disk_is_no_volume(
    call: Callable[[SmallNode, str], CallResult], tmp_path: Path
) -> None:
    region = SmallRegion()
    region.add_instance("i-1", boot_disk="vol-boot")
    assert call(SmallNode(tmp_path, region=region), "vol-boot").code == "NOT_FOUND"


# ------------------------------------------------------------- SINGLE_NODE_MULTI_WRITER on and off


@pytest.mark.parametrize("mode", NEW_MODES, ids=Mode.Mode.Name)
def test_without_the_node_capability_a_node_does_not_know_the_new_modes(
    mode: AccessMode, tmp_path: Path
) -> None:
    node = SmallNode(tmp_path, switches={NODE_SINGLE_NODE_MULTI_WRITER: False})
    for answer in (
        node.stage(wanted=capability(mode)),
        node.publish("vol-no-such", wanted=capability(mode)),
    ):
        assert answer.code == "INVALID_ARGUMENT"
        assert answer.message == (
            f"volume_capability.access_mode.mode: {Mode.Mode.Name(mode)} needs the capability "
            "node.SINGLE_NODE_MULTI_WRITER, which is off"
        )
    assert node.driver.publish("vol-1", mode=mode).ok  # the controller's is on


# ------------------------------------------------------------------------------------ without files


def test_without_mounts_the_same_is_answered_and_no_file_changes(tmp_path: Path) -> None:
    node = SmallNode(tmp_path, targets=Targets())
    before = sorted(tmp_path.rglob("*"))
    nowhere = "/no-such-folder/target"
    assert_ok(node.stage(path="/no-such-folder"))
    assert_ok(node.publish(path=nowhere, staging="/no-such-folder"))
    assert node.publish(path=nowhere, staging="/no-such-folder").ok
    assert node.publish(path=nowhere, staging="/x", readonly=True).code == "ALREADY_EXISTS"
    assert assert_ok(node.stats(path=nowhere)).usage[0].used == 0
    assert_ok(node.unpublish(path=nowhere))
    assert node.stats(path=nowhere).code == "NOT_FOUND"
    assert_ok(node.unstage(path="/no-such-folder"))
    assert node.unpublish("vol-no-such", nowhere).code == "NOT_FOUND"
    assert sorted(tmp_path.rglob("*")) == before
