"""Choosing a whole-GiB volume size for a requested capacity range."""

from __future__ import annotations

import pytest
from hypothesis import given
from hypothesis import strategies as st

from csi_spec import csi_pb2
from mockdriver.driver.new_volumes import DEFAULT_SIZE_GIB, GIB, choose_size_gib, is_in_range
from mockdriver.request_errors import CapacityOutOfRange, InvalidField

LARGEST = 2**63 - 1
SMALLEST = -(2**63)

BYTES = (
    st.integers(min_value=0, max_value=40).map(lambda gib: gib * GIB)
    | st.integers(min_value=0, max_value=40 * GIB)
    | st.integers(min_value=SMALLEST, max_value=LARGEST)
)


def capacity_range(required: int = 0, limit: int = 0) -> csi_pb2.CapacityRange:
    return csi_pb2.CapacityRange(required_bytes=required, limit_bytes=limit)


@pytest.mark.parametrize(
    ("required", "limit", "size_gib"),
    [
        (0, 0, DEFAULT_SIZE_GIB),
        (1, 0, 1),
        (GIB - 1, 0, 1),
        (GIB, 0, 1),
        (GIB + 1, 0, 2),
        (7 * GIB, 0, 7),
        (7 * GIB, 7 * GIB, 7),
        (7 * GIB, LARGEST, 7),
        (7 * GIB + 1, 8 * GIB, 8),
        # If only limit_bytes is set, the volume gets the default size, capped at that limit.
        (0, 20 * GIB, DEFAULT_SIZE_GIB),
        (0, DEFAULT_SIZE_GIB * GIB, DEFAULT_SIZE_GIB),
        (0, DEFAULT_SIZE_GIB * GIB - 1, DEFAULT_SIZE_GIB - 1),
        (0, GIB, 1),
        (LARGEST, 0, 2**33),
    ],
)
def test_smallest_volume_size_in_the_capacity_range_is_chosen(
    required: int, limit: int, size_gib: int
) -> None:
    assert choose_size_gib(capacity_range(required, limit)) == size_gib


@pytest.mark.parametrize(
    ("required", "limit"),
    [
        (0, 1),
        (0, GIB - 1),
        (1, GIB - 1),
        (GIB + 1, 2 * GIB - 1),
        (7 * GIB + 1, 7 * GIB + 1),
        (LARGEST, LARGEST),
    ],
)
def test_range_without_a_whole_gib_is_out_of_range(required: int, limit: int) -> None:
    with pytest.raises(CapacityOutOfRange, match=f"between {required} and {limit} bytes"):
        choose_size_gib(capacity_range(required, limit))


@pytest.mark.parametrize("value", [-1, -GIB, SMALLEST])
@pytest.mark.parametrize("field", ["required_bytes", "limit_bytes"])
def test_negative_capacity_error_names_the_field(field: str, value: int) -> None:
    requested = csi_pb2.CapacityRange(**{field: value})
    with pytest.raises(InvalidField, match=f"capacity_range.{field}: must not be negative, got"):
        choose_size_gib(requested)
    with pytest.raises(InvalidField):
        is_in_range(10, requested)


@given(BYTES, BYTES)
def test_chosen_volume_size_is_always_within_the_capacity_range(required: int, limit: int) -> None:
    requested = capacity_range(required, limit)
    try:
        size_gib = choose_size_gib(requested)
    except InvalidField:
        assert required < 0 or limit < 0 or 0 < limit < required
        return
    except CapacityOutOfRange:
        # Confirm that even the largest size within the limit is less than required_bytes.
        assert limit > 0
        assert limit // GIB * GIB < max(required, 1)
        return
    assert size_gib >= 1
    assert is_in_range(size_gib, requested)
    # The size is minimal, unless required_bytes was unset and the default applied.
    assert not required or not is_in_range(size_gib - 1, requested)
