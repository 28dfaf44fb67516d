"""The SnapshotMetadata service: allocated and changed blocks, read from snapshot images."""

from __future__ import annotations

from pathlib import Path
from typing import Any

import pytest
from hypothesis import given, settings
from hypothesis import strategies as st

from csi_spec import csi_pb2
from mockdriver.mounts.blocks import BLOCK_BYTES, allocated, changed
from tests.cloud.small_region import SmallRegion
from tests.driver.block_images import BLOCKS, Images, write_image
from tests.driver.small_driver import GIB, Aborted, Peer, SmallDriver, assert_ok
from tests.faults.calls import make_fault
from tests.seeds import examples


def blocks_of(extents: Any) -> list[int]:
    """Return the block numbers in `extents`, asserting that no extents overlap or touch."""
    found: list[int] = []
    end = -1
    for offset, size in extents:
        assert offset > end
        assert size > 0
        end = offset + size
        found += range(offset // BLOCK_BYTES, end // BLOCK_BYTES)
    return found


numbers = st.integers(0, BLOCKS - 1)
contents = st.dictionaries(numbers, st.sampled_from((b"a", b"b", b"\0")), max_size=20)


@settings(deadline=None, max_examples=examples(200))
@given(old=contents, new=contents, start=numbers)
def test_snapshot_delta_contains_exactly_the_blocks_that_differ(
    old: dict[int, bytes], new: dict[int, bytes], start: int, tmp_path_factory: Any
) -> None:
    directory = tmp_path_factory.getbasetemp()
    base, target = write_image(directory / "base", old), write_image(directory / "target", new)
    expected = [
        number
        for number in range(start, BLOCKS)
        if old.get(number, b"\0") != new.get(number, b"\0")
    ]
    assert blocks_of(changed(base, target, start * BLOCK_BYTES)) == expected
    written = {number for number in new if number >= start}
    assert written <= set(blocks_of(allocated(target, start * BLOCK_BYTES)))


def test_snapshot_without_an_image_has_no_allocated_blocks(tmp_path: Path) -> None:
    target = write_image(tmp_path / "target", {3: b"a"})
    assert list(allocated(None, 0)) == list(changed(None, None, 0)) == []
    assert blocks_of(changed(None, target, 0)) == blocks_of(changed(target, None, 0)) == [3]


# ------------------------------------------------------------------------------------- the RPCs


@pytest.fixture
def driver(tmp_path: Path) -> SmallDriver:
    """Return a driver whose snapshots `old` and `new` of one disk differ in three blocks."""
    region = SmallRegion()
    region.add_disks(2)
    for name, disk, blocks in (
        ("old", "vol-1", {1: b"a", 2: b"a"}),
        ("new", "vol-1", {1: b"a", 2: b"b", 4: b"b", 9: b"b"}),
        ("other", "vol-2", {}),
    ):
        region.operator.take_snapshot(name, disk)
        region.runtime.advance(1)
        write_image(tmp_path / name, blocks)
    return SmallDriver(region, contents=Images(tmp_path))


def delta(driver: SmallDriver, base: str = "old", target: str = "new", **fields: Any) -> Any:
    return driver.call_with_fields(
        "GetMetadataDelta", base_snapshot_id=base, target_snapshot_id=target, **fields
    )


def reported_blocks(result: Any) -> list[int]:
    response = assert_ok(result)
    assert response.volume_capacity_bytes == 10 * GIB
    assert response.block_metadata_type == csi_pb2.VARIABLE_LENGTH
    return blocks_of((item.byte_offset, item.size_bytes) for item in response.block_metadata)


def test_rpcs_report_allocated_and_changed_blocks(driver: SmallDriver) -> None:
    assert reported_blocks(driver.call_with_fields("GetMetadataAllocated", snapshot_id="new")) == [
        1,
        2,
        4,
        9,
    ]
    assert reported_blocks(delta(driver)) == [2, 4, 9]
    assert reported_blocks(delta(driver, starting_offset=3 * BLOCK_BYTES)) == [4, 9]
    assert reported_blocks(delta(driver, starting_offset=10 * GIB)) == []
    assert reported_blocks(delta(driver, base="new")) == []


def test_directory_is_fully_allocated_and_has_no_delta(driver: SmallDriver, monkeypatch) -> None:
    monkeypatch.setattr(Images, "tracks_blocks", lambda *_: False)
    first, end, beyond = (
        driver.call_with_fields("GetMetadataAllocated", snapshot_id="new", starting_offset=offset)
        for offset in (0, 10 * GIB, 10 * GIB + 1)
    )
    assert [item.size_bytes for item in assert_ok(first).block_metadata] == [10 * GIB]
    assert reported_blocks(end) == []
    assert not driver.journal.entries()[1].response().get("block_metadata")
    assert beyond.code == "OUT_OF_RANGE"
    assert delta(driver).code == "FAILED_PRECONDITION"


@pytest.mark.parametrize(
    ("fields", "code"),
    [
        ({"starting_offset": -1}, "OUT_OF_RANGE"),
        ({"starting_offset": 10 * GIB + 1}, "OUT_OF_RANGE"),
        ({"max_results": -1}, "INVALID_ARGUMENT"),
        ({"target": "other"}, "INVALID_ARGUMENT"),
        ({"base": "new", "target": "old"}, "INVALID_ARGUMENT"),
        ({"base": "no-such"}, "NOT_FOUND"),
        ({"target": "no-such"}, "NOT_FOUND"),
        ({"target": ""}, "INVALID_ARGUMENT"),
    ],
)
def test_invalid_delta_request_is_rejected(
    fields: dict[str, Any], code: str, driver: SmallDriver
) -> None:
    assert delta(driver, **fields).code == code


# ---------------------------------------------------------------------------------------- streaming


def stream_delta(driver: SmallDriver, max_results: int) -> list[list[int] | str]:
    """Call GetMetadataDelta, and return one list for each streamed message.

    Each list has the first block number of every extent in that message. If the call fails, its
    status code follows the lists.
    """
    request = csi_pb2.GetMetadataDeltaRequest(
        base_snapshot_id="old", target_snapshot_id="new", max_results=max_results
    )
    sent: list[bytes | None] = []
    error_codes: list[list[int] | str] = []
    handler = driver.driver.handlers(None)["SnapshotMetadata"]["GetMetadataDelta"]
    try:
        handler(request.SerializeToString(), Peer(), sent.append)
        assert sent.pop() is None
    except Aborted as aborted:
        error_codes = [aborted.code.name]
    messages = [csi_pb2.GetMetadataDeltaResponse.FromString(part or b"") for part in sent]
    return [
        [item.byte_offset // BLOCK_BYTES for item in message.block_metadata] for message in messages
    ] + error_codes


def test_max_results_limits_the_extents_per_message(driver: SmallDriver) -> None:
    assert stream_delta(driver, 2) == [[2, 4], [9]]
    assert stream_delta(driver, 0) == [[2, 4, 9]]
    assert [entry.code for entry in driver.journal.entries()] == ["OK", "OK"]
    assert len(driver.journal.entries()[0].response()["block_metadata"]) == 3


def test_empty_snapshot_delta_is_streamed_as_one_message(driver: SmallDriver) -> None:
    driver.faults.create(make_fault(rpc="GetMetadataDelta", reply={"block_metadata": []}))
    assert stream_delta(driver, 2) == [[]]


def test_fault_after_the_handler_fails_the_stream_after_one_message(driver: SmallDriver) -> None:
    driver.faults.create(
        make_fault(rpc="GetMetadataDelta", when="after", code="UNAVAILABLE", times=1)
    )
    assert stream_delta(driver, 2) == [[2, 4], "UNAVAILABLE"]
    assert stream_delta(driver, 2) == [[2, 4], [9]]


def test_fault_before_the_handler_fails_the_stream_with_no_messages(driver: SmallDriver) -> None:
    driver.faults.create(make_fault(rpc="GetMetadata*", code="UNAVAILABLE"))
    assert stream_delta(driver, 2) == ["UNAVAILABLE"]


def test_delay_after_the_first_message_does_not_repeat_it(driver: SmallDriver) -> None:
    driver.faults.create(make_fault(rpc="GetMetadataDelta", when="after", delay="1s"))
    assert stream_delta(driver, 2) == [[2, 4], [9]]


@pytest.mark.parametrize(("number", "size"), [(7, 1), (0, 0)])
def test_reply_fault_overrides_the_streamed_blocks(
    driver: SmallDriver, number: int, size: int
) -> None:
    block = {"byte_offset": number * BLOCK_BYTES, "size_bytes": size}
    driver.faults.create(make_fault(rpc="GetMetadataDelta", reply={"block_metadata": [block]}))
    assert stream_delta(driver, 2) == [[number]]
