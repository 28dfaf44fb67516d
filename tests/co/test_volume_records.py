"""The CO's volume records, and which volumes count as CSI-managed during a lookup."""

from __future__ import annotations

from collections.abc import Callable, Iterator

import pytest

from mockdriver.co.registration import effective_limit
from mockdriver.co.volume_records import VolumeRecords

Change = Callable[[VolumeRecords], object]


def attempts(volume_id: str, node_id: str = "i-1") -> Change:
    return lambda records: records.remember(node_id, volume_id, published=False)


def publishes(volume_id: str, node_id: str = "i-1") -> Change:
    return lambda records: records.remember(node_id, volume_id, published=True)


def unpublishes(volume_id: str, node_id: str = "i-1") -> Change:
    return lambda records: records.forget(node_id, volume_id)


@pytest.mark.parametrize(
    ("changes", "known"),
    [
        ([attempts("a")], ["a"]),
        ([publishes("a"), unpublishes("a")], []),
        ([unpublishes("a")], []),
        ([attempts("a"), publishes("b"), attempts("c"), publishes("d")], ["b", "d", "a", "c"]),
        ([attempts("a"), publishes("b"), attempts("b")], ["b", "a"]),
        ([publishes("a"), publishes("a", "i-2"), unpublishes("a", "i-2")], ["a"]),
    ],
)
def test_volumes_with_an_unconfirmed_publish_are_listed_after_published_volumes(
    changes: list[Change], known: list[str]
) -> None:
    records = VolumeRecords()
    for change in changes:
        change(records)
    assert records.on_node("i-1") == known
    assert records.nodes_with("a") == (["i-1"] if "a" in known else [])


@pytest.mark.parametrize(
    ("before", "during", "managed"),
    [
        ([attempts("a"), publishes("b")], [], {"a", "b"}),
        ([], [publishes("a")], {"a"}),
        ([publishes("a")], [unpublishes("a")], {"a"}),
        ([], [publishes("a"), unpublishes("a")], {"a"}),
        # The CO lost its records in a restart, and then completes a pending unpublish.
        ([], [unpublishes("a")], {"a"}),
        ([], [publishes("a", "i-2")], set()),
        ([publishes("a"), unpublishes("a")], [], set()),
    ],
)
def test_volumes_recorded_before_or_during_a_node_info_lookup_count_as_csi_managed(
    before: list[Change], during: list[Change], managed: set[str]
) -> None:
    """A volume is CSI-managed if the CO had it published at any time during the lookup.

    See "Race Condition Mitigation" in KEP-6011.
    """
    records = VolumeRecords()
    for change in before:
        change(records)
    with records.recording("i-1") as actual:
        for change in during:
            change(records)
    publishes("later")(records)
    assert actual == managed


def test_lookup_keeps_recording_volumes_after_a_concurrent_lookup_ends() -> None:
    records = VolumeRecords()
    older, newer = records.recording("i-1"), records.recording("i-1")
    older_ids, newer_ids = older.__enter__(), newer.__enter__()
    newer.__exit__(None, None, None)
    publishes("vol-1")(records)
    older.__exit__(None, None, None)
    assert (older_ids, newer_ids) == ({"vol-1"}, set())


class _PublishedWhileRead(dict[str, bool]):
    """A node's volume records. Iterating over them publishes another volume, to simulate a race."""

    def __init__(self, records: VolumeRecords) -> None:
        super().__init__({"known": True})
        self._records = records

    def __iter__(self) -> Iterator[str]:
        known = list(self.keys())
        publishes("in-between")(self._records)
        return iter(known)


def test_volume_published_while_the_co_reads_its_records_counts_as_csi_managed() -> None:
    records = VolumeRecords()
    records._known["i-1"] = _PublishedWhileRead(records)
    with records.recording("i-1") as managed:
        assert managed == {"known", "in-between"}


def test_attach_during_a_lookup_does_not_lower_the_limit() -> None:
    """An attach completes after the CO reads its records and before the driver reads the cloud."""
    records = VolumeRecords()
    publishes("vol-1")(records)
    with records.recording("i-1") as managed:
        publishes("vol-2")(records)
        published_volumes = ["vol-boot", "vol-1", "vol-2"]
    assert effective_limit(23, published_volumes, managed) == 22
