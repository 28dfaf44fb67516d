"""Parsing of mount_flags."""

import pytest

from mockdriver.mounts import mount_options
from mockdriver.request_errors import InvalidField


@pytest.mark.parametrize(
    ("selinux", "directory", "expected"),
    [(True, False, ["sync", "context=u:r:t:s0:c1,c2"]), (False, False, ["sync"]), (True, True, [])],
)
def test_selinux_context_is_one_unquoted_option(selinux, directory, expected, monkeypatch):
    monkeypatch.setattr(mount_options, "_has_selinux", lambda: selinux)
    parsed = mount_options.parse(['sync,context="u:r:t:s0:c1,c2",ro'], directory=directory)
    assert parsed == (mount_options.READ_ONLY, expected)


@pytest.mark.parametrize("name", ["atime", "diratime", "strictatime", "symfollow", "exec", "dev"])
def test_later_mount_option_overrides_its_opposite(name):
    for flags in ([name, f"no{name}"], [f"no{name}", name]):
        assert mount_options.parse(flags, directory=True) == mount_options.parse(
            flags[1:], directory=True
        )


def test_unmatched_quote_in_mount_flags_is_rejected():
    with pytest.raises(InvalidField, match="unmatched double quote"):
        mount_options.parse(['context="a,b'], directory=False)
