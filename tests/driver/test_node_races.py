"""Concurrent Node calls are serialized by volume and path, and leave no partial state."""

from __future__ import annotations

from collections import Counter
from collections.abc import Callable
from pathlib import Path
from typing import Any

import pytest

from mockdriver.co.calling import CallResult
from tests.driver.racing_driver import Action, RacingDriver
from tests.driver.small_driver import assert_ok
from tests.driver.small_node import SmallNode
from tests.seeds import seeds

SEEDS = seeds(20)
CODES = {"OK", "ABORTED"}


def racing_node(directory: Path, seed: int) -> tuple[SmallNode, RacingDriver]:
    driver = RacingDriver(seed)
    driver.region.add_instance("i-1")
    driver.region.add_instance("i-2")
    return SmallNode(directory, driver=driver), driver


def codes_of(driver: RacingDriver, *actions: Action) -> list[str]:
    """Run actions concurrently and return their codes. Assert that no call is left in flight."""
    codes = driver.run_for_codes(*actions)
    driver.assert_idle()
    return codes


# -------------------------------------------------------------------------------- overlapping calls


class OverlappingCalls:
    """Makes `calls` while another Node RPC is in progress, and records their results.

    It patches `method` of the driver's `targets` object, which manages target paths, so the calls
    run just before that method does.
    """

    def __init__(
        self,
        monkeypatch: pytest.MonkeyPatch,
        node: SmallNode,
        method: str,
        *calls: Callable[[], CallResult],
    ) -> None:
        self.results: list[CallResult] = []
        targets = node.driver.driver.targets
        original = getattr(targets, method)

        def patched(*arguments: Any, **options: Any) -> Any:
            self.results += [call() for call in calls]
            return original(*arguments, **options)

        monkeypatch.setattr(targets, method, patched)

    @property
    def codes(self) -> list[str]:
        return [result.code for result in self.results]


@pytest.mark.parametrize("path_format", ["{}", "{}/", "/{}", "{}/."])
def test_overlapping_call_on_the_same_volume_and_target_is_aborted(
    path_format: str, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    node = SmallNode(tmp_path)
    assert_ok(node.stage())
    path = path_format.format(node.target)
    calls = (lambda: node.publish(path=path), lambda: node.unpublish(path=path))
    overlapping = OverlappingCalls(monkeypatch, node, "publish", *calls)
    assert node.publish().ok
    assert overlapping.codes == ["ABORTED", "ABORTED"]
    assert overlapping.results[0].message == "another call on the volume 'vol-1' is in flight"
    assert node.driver.keys_in_flight() == 0


def test_node_call_does_not_block_other_nodes_or_the_controller(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    node = SmallNode(tmp_path)
    node.attach("vol-both", "i-1", "i-2", max_attachments=2)
    assert_ok(node.stage("vol-both"))
    assert_ok(node.stage("vol-both", node="i-2"))
    calls = (
        lambda: node.unpublish("vol-both", node="i-2"),
        lambda: node.driver.publish("vol-both"),
    )
    overlapping = OverlappingCalls(monkeypatch, node, "publish", *calls)
    assert node.publish("vol-both").ok
    assert overlapping.codes == ["OK", "OK"]


# ----------------------------------------------------------------------------- seeded interleavings


@pytest.mark.parametrize("seed", SEEDS)
def test_concurrent_identical_publishes_create_one_target(seed: int, tmp_path: Path) -> None:
    node, driver = racing_node(tmp_path, seed)
    assert_ok(node.stage())
    codes = Counter(codes_of(driver, *[node.publish] * 6))
    assert set(codes) <= CODES
    assert codes["OK"] >= 1
    assert [path.name for path in node.pods.iterdir()] == ["target"]
    assert node.publish().ok


@pytest.mark.parametrize("seed", SEEDS)
def test_concurrent_publish_and_unpublish_leave_a_consistent_target(
    seed: int, tmp_path: Path
) -> None:
    node, driver = racing_node(tmp_path, seed)
    assert_ok(node.stage())
    codes = codes_of(driver, node.publish, node.unpublish, node.publish, node.unpublish)
    assert set(codes) <= CODES
    assert node.target.exists() == (node.stats().code == "OK")
    assert_ok(node.unpublish())
    assert not node.target.exists()


@pytest.mark.parametrize("seed", SEEDS)
def test_only_one_of_two_volumes_is_published_at_a_shared_target(seed: int, tmp_path: Path) -> None:
    node, driver = racing_node(tmp_path, seed)
    volumes = ["vol-1", node.attach("vol-2")]
    for volume in volumes:
        assert_ok(node.stage(volume))
    codes = codes_of(driver, *[lambda volume=volume: node.publish(volume) for volume in volumes])
    assert sorted(codes) == ["ALREADY_EXISTS", "OK"]
    winner = volumes[codes.index("OK")]
    assert node.stats(winner).ok
    for volume in volumes:
        assert_ok(node.unpublish(volume))
    assert not node.target.exists()
