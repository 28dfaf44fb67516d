"""Simulates platforms with and without extended attributes."""

from __future__ import annotations

import errno
import os
from pathlib import Path

import pytest

from mockdriver.mounts.directory_targets import MARK

Attributes = dict[tuple[int, int, str], bytes]


def enable(monkeypatch: pytest.MonkeyPatch, directory: Path) -> None:
    """Emulate extended attributes in memory if the directory's file system lacks them."""
    probe = directory / "attribute-probe"
    probe.mkdir()
    try:
        os.setxattr(probe, MARK, b"x")
    except (OSError, AttributeError):
        _emulate(monkeypatch)
    finally:
        probe.rmdir()


def disable(monkeypatch: pytest.MonkeyPatch, number: int = errno.ENOTSUP) -> None:
    """Simulate a file system that does not support extended attributes."""

    def fail(*_: object) -> None:
        raise OSError(number, os.strerror(number))

    for name in ("setxattr", "getxattr"):
        monkeypatch.setattr(os, name, fail, raising=False)


def remove_functions(monkeypatch: pytest.MonkeyPatch) -> None:
    """Simulate a platform on which Python has no xattr functions."""
    for name in ("setxattr", "getxattr"):
        monkeypatch.delattr(os, name, raising=False)


def _emulate(monkeypatch: pytest.MonkeyPatch) -> None:
    attributes: Attributes = {}

    def key(fd: int, name: str) -> tuple[int, int, str]:
        status = os.fstat(fd)
        return status.st_dev, status.st_ino, name

    def setxattr(fd: int, name: str, value: bytes) -> None:
        attributes[key(fd, name)] = value

    def getxattr(fd: int, name: str) -> bytes:
        try:
            return attributes[key(fd, name)]
        except KeyError:
            raise OSError(errno.ENODATA, os.strerror(errno.ENODATA)) from None

    monkeypatch.setattr(os, "setxattr", setxattr, raising=False)
    monkeypatch.setattr(os, "getxattr", getxattr, raising=False)
