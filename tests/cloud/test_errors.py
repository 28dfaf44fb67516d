"""Messages of refusals: they name what was given, quoted, and no input can flood the reader."""

from __future__ import annotations

from typing import Any, get_type_hints

import pytest

from mockdriver.cloud import Attachment, AttachmentState, errors
from mockdriver.cloud.errors import CloudError, quoted

LONG = "x" * 5_000
ATTACHMENT = Attachment(number=7, disk=LONG, instance=LONG, state=AttachmentState.DETACHING)


@pytest.mark.parametrize("kind", CloudError.__subclasses__(), ids=lambda kind: kind.__name__)
def test_a_message_is_one_short_line(kind: Any) -> None:
    types = get_type_hints(kind, vars(errors))
    samples: dict[Any, Any] = {
        str: LONG,
        int: 7,
        int | float: 0.5,
        int | str: LONG,
        Attachment: ATTACHMENT,
    }
    given = {name: samples.get(types[name], [LONG] * 100) for name in kind._fields}
    # Words of the cloud's own are as they are.
    given |= {name: "word" for name in ("api", "kind", "reason", "zones") if name in given}
    text = str(kind(*given.values()))
    assert 0 < len(text) < 1_000
    assert "\n" not in text


def test_what_was_given_is_quoted_and_cut() -> None:
    assert str(errors.TransitionUnderWay(ATTACHMENT)).startswith("disk 'xxx")
    assert str(errors.AlreadyExists("disk", "a")) == "disk 'a' already exists"
    assert "the zones are zone-a, zone-b" in str(errors.ZoneNotFound("z", ["zone-a", "zone-b"]))
    assert "5000 characters" in quoted(LONG)
