"""The effective limit formula (KEP-6011, "volume classification")."""

from __future__ import annotations

import pytest
from hypothesis import given
from hypothesis import strategies as st

from mockdriver.co.registration import effective_limit

IDS = st.lists(st.text("abcd", max_size=2), max_size=12)
LIMITS = st.integers(min_value=1, max_value=2**63 - 1) | st.integers(min_value=1, max_value=12)


def csi_volumes(count: int) -> list[str]:
    return [f"vol-csi-{n}" for n in range(1, count + 1)]


def limit_of(max_volumes_per_node: int, published: list[str], managed: list[str]) -> int:
    """Return the effective limit, which must be set."""
    limit = effective_limit(max_volumes_per_node, published, set(managed))
    assert limit is not None
    return limit


def test_kep_example_has_an_effective_limit_of_21() -> None:
    # 23 = 25 slots - 2 network interfaces. The boot and manual disks are not CSI-managed.
    published = ["vol-boot", "vol-manual", *csi_volumes(8)]
    assert effective_limit(23, published, set(csi_volumes(8))) == 21


@pytest.mark.parametrize("published", [[], ["vol-manual"], csi_volumes(40)])
def test_reported_limit_of_zero_means_no_limit(published: list[str]) -> None:
    assert effective_limit(0, published, set()) is None


@given(LIMITS, IDS, IDS, st.data())
def test_effective_limit_ignores_volume_order_and_duplicates(
    reported: int, published: list[str], managed: list[str], data: st.DataObject
) -> None:
    shuffled = data.draw(st.permutations([*published, *published]))
    assert limit_of(reported, shuffled, managed) == limit_of(reported, published, managed)


@given(LIMITS, IDS, IDS, st.text("abcd", max_size=2))
def test_csi_managed_volume_never_lowers_the_limit(
    reported: int, published: list[str], managed: list[str], known: str
) -> None:
    managed = [*managed, known]
    assert limit_of(reported, [*published, known], managed) == limit_of(
        reported, published, managed
    )


@given(LIMITS, IDS, IDS)
def test_each_non_csi_volume_lowers_the_limit_by_one_down_to_zero(
    reported: int, published: list[str], managed: list[str]
) -> None:
    before = limit_of(reported, published, managed)
    after = limit_of(reported, [*published, "new"], managed)
    assert after == max(0, before - 1)
