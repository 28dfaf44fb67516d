"""Whatever path a request names, a failed call changes no files.

A successful call changes only its target path.
"""

from __future__ import annotations

import os
from collections.abc import Iterator
from pathlib import Path

import pytest
from hypothesis import assume, example, given, settings
from hypothesis import strategies as st

from mockdriver.mounts.file_descriptors import closing
from tests.driver.small_driver import assert_ok
from tests.driver.small_node import BLOCK, SmallNode
from tests.mounts.watched_tree import canaries, state_of
from tests.seeds import examples

ALLOWED_CODES = {
    "OK",
    "INVALID_ARGUMENT",
    "NOT_FOUND",
    "ALREADY_EXISTS",
    "FAILED_PRECONDITION",
}
"""The status codes that a Node RPC may return here. UNKNOWN or INTERNAL would indicate a bug."""

NAMES = st.sampled_from(
    [
        *("..", ".", "", "...", "~", "target", "new", "canaries", "full", "deep", "bird", "empty"),
        *("nothing-in-it", "to-the-full", "to-a-bird", "to-nowhere", "staging", "pods", "\0", "\n"),
        *("%s%n", "$(touch pwned)", "`id`", "\u202e", "\U0001f600", "x" * 255, "x" * 256, "a" * 40),
    ]
)
ROOTS = st.sampled_from(["{}", "{}/canaries", "{}/pods", "{}/pods/..", "/{}", "{}//", ".{}"])
PATHS = st.builds(
    lambda root, names, end: "/".join([root, *names]) + end,
    ROOTS,
    st.lists(NAMES, max_size=6),
    st.sampled_from(["", "/", "/.", "/.."]),
)


@pytest.fixture(scope="module")
def node(tmp_path_factory: pytest.TempPathFactory) -> Iterator[SmallNode]:
    """Return a node with `vol-1` staged as a file system and `vol-block` as a block volume."""
    node = SmallNode(tmp_path_factory.mktemp("watched"))
    assert_ok(node.stage())
    assert_ok(node.stage(node.attach("vol-block"), volume_capability=BLOCK))
    canaries(node.directory)
    yield node
    assert node.driver.keys_in_flight() == 0


def changed_paths(node: SmallNode, before: object) -> list[str]:
    """Return the paths that differ from the state `before`."""
    now = state_of(node.directory)
    assert isinstance(before, dict)
    return [path for path in {**before, **now} if before.get(path) != now.get(path)]


def is_inside(path: str, node: SmallNode) -> bool:
    """Return whether a path stays inside the node's directory.

    The tests send only such paths, so that a bug in the driver cannot damage the host.
    """
    return Path(os.path.normpath("/" + path.lstrip("/"))).is_relative_to(node.directory)


@settings(max_examples=examples(400), deadline=None)
@example(template="{}/canaries/to-the-full/new", volume="vol-1")
@example(template="{}/canaries/to-the-full/deep/bird", volume="vol-block")
@example(template="{}/canaries/to-a-bird", volume="vol-block")
@example(template="{}/canaries/full", volume="vol-1")
@example(template="{}/canaries/bird", volume="vol-block")
@example(template="{}/pods/../canaries/new", volume="vol-1")
@example(template="{}/staging", volume="vol-1")
@given(template=PATHS, volume=st.sampled_from(["vol-1", "vol-block"]))
def test_publish_changes_only_its_target(template: str, volume: str, node: SmallNode) -> None:
    path = template.replace("{}", str(node.directory))
    assume(is_inside(path, node))
    capability = BLOCK if volume == "vol-block" else None
    before = state_of(node.directory)
    published = node.publish(volume, path, volume_capability=capability)
    assert published.code in ALLOWED_CODES
    if published.ok:
        # Only the target changed. It may have replaced an empty directory or file.
        assert changed_paths(node, before) == [os.path.normpath("/" + path.lstrip("/"))]
    else:
        assert changed_paths(node, before) == []
    assert node.unpublish(volume, path).code in ALLOWED_CODES
    if published.ok:
        target = Path(os.path.normpath("/" + path.lstrip("/")))
        assert not os.path.lexists(target)
        if str(target) in before:  # Recreate the empty directory or file that the target replaced.
            target.touch() if volume == "vol-block" else target.mkdir()
    else:
        assert changed_paths(node, before) == []


@pytest.mark.extended
@settings(max_examples=examples(400), deadline=None)
@example(template="{}/canaries/to-the-full")
@example(template="{}/canaries/bird")
@example(template="{}")
@given(template=PATHS)
def test_node_rpcs_other_than_publish_change_no_files(template: str, node: SmallNode) -> None:
    path = template.replace("{}", str(node.directory))
    assume(is_inside(path, node))
    before = state_of(node.directory)
    for response in (
        node.stage(path=path),
        node.unpublish(path=path),
        node.stats(path=path),
        node.publish(path=node.target, staging=path + "/no-such"),
        node.unstage(path=path),
    ):
        assert response.code in ALLOWED_CODES
    assert state_of(node.directory) == before
    assert_ok(node.stage())


@pytest.mark.parametrize(
    "template",
    [
        *("../..{root}/new", "/../..{root}/new", ".{root}/new", "//..{root}/new", "new"),
        *("\0{root}/new", "{root}/canaries\0/new", "file://{root}/new", "C:\\new", " {root}/new"),
        *("/proc/self/root{root}/new", "/proc/self/cwd/new", "/dev/fd/{fd}/new"),
    ],
)
def test_publish_rejects_common_path_traversal_patterns(
    template: str, node: SmallNode, monkeypatch: pytest.MonkeyPatch
) -> None:
    """A driver that followed one of these paths would create `new` in the node's directory."""
    monkeypatch.chdir(node.directory)
    before = state_of(node.directory)
    with closing(os.open(node.directory, os.O_RDONLY)) as fd:
        response = node.publish(path=template.format(root=node.directory, fd=fd))
    assert response.code in {"INVALID_ARGUMENT", "FAILED_PRECONDITION"}
    assert response.message.startswith("target_path: ")
    assert state_of(node.directory) == before
