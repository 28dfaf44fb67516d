"""Recognizes paths that are missing because the driver cannot see the kubelet's directory."""

from __future__ import annotations

import os
import re
from collections.abc import Iterator
from contextlib import contextmanager, suppress
from pathlib import Path

from mockdriver.message_text import single_quoted
from mockdriver.request_errors import PathInTheWay

_KUBELET_PATH = re.compile(
    r"(/.+?)/(plugins/kubernetes\.io/csi|pods/[^/]+/volumes/kubernetes\.io~csi)/"
)


@contextmanager
def explaining_invisible(field: str, directory: Path) -> Iterator[None]:
    """Improve the error raised in the block if `directory` is not visible to the driver.

    This happens when the kubelet's root directory is not mounted into the driver's container. The
    CO did create the directory, so the new error omits the `missing` flag, which would report a
    spec violation.
    """
    try:
        yield
    except PathInTheWay:
        invisible = _invisible_ancestor(directory)
        if invisible is None:
            raise
        raise PathInTheWay(
            field,
            f"the driver cannot see {single_quoted(invisible)}; mount the kubelet's root "
            "directory into the driver's container at the same path, for example with "
            "deploy/components/kubelet-directory",
        ) from None


def _invisible_ancestor(directory: Path) -> str | None:
    """Return the part of `directory` that seems not to be mounted into this container, or None.

    This is the kubelet's root directory, if that is missing. Otherwise it is the first missing
    directory in the path, if its parent is on a read-only file system.
    """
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
