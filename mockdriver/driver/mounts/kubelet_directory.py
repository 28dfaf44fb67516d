"""Recognizes paths that are missing because the driver cannot see the kubelet's directory."""

from __future__ import annotations

import os
import re
from collections.abc import Iterator
from contextlib import contextmanager, suppress
from pathlib import Path

from mockdriver.cloud.errors import quoted
from mockdriver.driver.errors import PathInTheWay

_KUBELET_PATH = re.compile(
    r"(/.+?)/(plugins/kubernetes\.io/csi|pods/[^/]+/volumes/kubernetes\.io~csi)/"
)


@contextmanager
def explaining_invisible(field: str, directory: Path) -> Iterator[None]:
    """Reword the error for a directory that the CO created where this process cannot see it.

    The new error does not set `missing`, so the CO is not reported for a violation.
    """
    try:
        yield
    except PathInTheWay:
        invisible = _invisible_ancestor(directory)
        if invisible is None:
            raise
        raise PathInTheWay(
            field,
            f"the driver cannot see {quoted(invisible)}; mount the kubelet's root directory into "
            "the driver's container at the same path, for example with "
            "deploy/components/kubelet-directory",
        ) from None


def _invisible_ancestor(directory: Path) -> str | None:
    """Return a missing kubelet directory, or a missing directory on a read-only file system."""
    match = _KUBELET_PATH.match(f"{directory}/")
    if match and _is_missing(Path(match[1])):
        return match[1]
    missing = next(filter(_is_missing, (*reversed(directory.parents), directory)), None)
    with suppress(OSError):
        if missing is not None and os.statvfs(missing.parent).f_flag & os.ST_RDONLY:
            return str(missing)
    return None


def _is_missing(path: Path) -> bool:
    try:
        path.lstat()
    except (OSError, ValueError) as error:
        return isinstance(error, FileNotFoundError)
    return False
