"""Cloud error messages quote their input and have a bounded length."""

from __future__ import annotations

from typing import Any, get_type_hints

import pytest

from mockdriver.cloud import Attachment, AttachmentState, errors
from mockdriver.cloud.errors import SHOWN_NAMES, CloudError
from mockdriver.message_text import single_quoted

LONG = "x" * 5_000
ATTACHMENT = Attachment(number=7, disk=LONG, instance=LONG, state=AttachmentState.DETACHING)


@pytest.mark.parametrize(
    "error_class", CloudError.__subclasses__(), ids=lambda error_class: error_class.__name__
)
def test_error_message_is_one_short_line(error_class: Any) -> None:
    types = get_type_hints(error_class, vars(errors))
    samples: dict[Any, Any] = {
        str: LONG,
        int: 7,
        int | float: 0.5,
        int | str: LONG,
        Attachment: ATTACHMENT,
    }
    values = {name: samples.get(types[name], [LONG] * 100) for name in error_class._fields}
    # These fields never hold user input, so messages do not truncate them. Give them short values.
    values |= {name: "word" for name in ("api", "kind", "reason", "zones") if name in values}
    message = str(error_class(*values.values()))
    assert 0 < len(message) < 1_000
    assert "\n" not in message


def test_user_input_is_quoted_and_truncated() -> None:
    assert str(errors.TransitionUnderWay(ATTACHMENT)).startswith("disk 'xxx")
    assert str(errors.AlreadyExists("disk", "a")) == "disk 'a' already exists"
    assert "the zones are zone-a, zone-b" in str(errors.ZoneNotFound("z", ["zone-a", "zone-b"]))
    assert "5000 characters" in single_quoted(LONG)


@pytest.mark.parametrize(("count", "end"), [(SHOWN_NAMES, "'i'"), (SHOWN_NAMES + 1, "'i', …")])
def test_truncated_list_ends_with_an_ellipsis(count: int, end: str) -> None:
    assert str(errors.DiskInUse("d", ["i"] * count)).endswith(end)


def test_size_is_in_bytes_unless_it_is_whole_gibibytes() -> None:
    assert "has 1 GiB free, but 1610612736 bytes is" in str(errors.ZoneFull("z", 1.5, 1))
