"""Directory targets work without root, and bind mode reports that it needs root."""

from __future__ import annotations

import errno
import os
import subprocess
import sys
import tempfile
from collections.abc import Iterator
from pathlib import Path

import pytest

from mockdriver.mounts import mount_api
from mockdriver.mounts.volume_mounts import CannotMount, require_mounts
from tests.packaging.tree import ROOT

NOBODY = 65_534

PUBLISH_PROGRAM = """
import os, sys
from pathlib import Path
from mockdriver.mounts.directory_targets import DirectoryTargets
from mockdriver.mounts.targets import Target, VolumeAccess

pods, foreign = map(Path, sys.argv[1:])
if os.getuid() == 0:
    os.setgroups([])
    os.setgid({nobody})
    os.setuid({nobody})
for block in (False, True):
    for readonly in (False, True):
        target = str(pods / f"target-{{block}}-{{readonly}}")
        use = VolumeAccess(b"", 1, readonly=readonly, block=block)
        identity = DirectoryTargets().publish(Target(target, "vol-1", use))
        assert os.path.exists(target)
        # As after a restart, only the xattr that publish set identifies the target, if supported.
        assert DirectoryTargets().unpublish(Target(target, "vol-1", identity=identity)), target
        assert not os.path.exists(target)
try:
    DirectoryTargets().publish(Target(str(foreign / "target"), "vol-1", VolumeAccess(b"", 1)))
except Exception as error:
    print(type(error).__name__, error)
"""


SERVE_PROGRAM = """
import os, sys
# Python may be installed where only root can read it.
import encodings.utf_8_sig, importlib.metadata, mockdriver.cli.serve
from mockdriver.cli import main

if os.getuid() == 0:
    os.setgroups([])
    os.setgid({nobody})
    os.setuid({nobody})
main(["serve", "--endpoint", sys.argv[1] + "/csi.sock", "--node-mounts", "bind"])
"""


@pytest.fixture
def directory() -> Iterator[Path]:
    """Create a searchable but unreadable directory, with a `pods` subdirectory for NOBODY.

    It is not below tmp_path, which only its owner can enter.
    """
    with tempfile.TemporaryDirectory(prefix="mockdriver-test-") as name:
        directory = Path(name)
        (directory / "pods").mkdir()
        (directory / "foreign").mkdir()
        if os.getuid() == 0:
            os.chown(directory / "pods", NOBODY, NOBODY)
        (directory / "foreign").chmod(0o555)
        directory.chmod(0o311)
        yield directory
        directory.chmod(0o700)


def run(program: str, *arguments: Path) -> subprocess.CompletedProcess[str]:
    """Run a program that drops root privileges if it has them."""
    return subprocess.run(
        [sys.executable, "-c", program.format(nobody=NOBODY), *arguments],
        cwd=ROOT,
        capture_output=True,
        text=True,
        check=False,
        timeout=60,
    )


def test_unprivileged_publish_needs_only_a_writable_parent(directory: Path) -> None:
    result = run(PUBLISH_PROGRAM, directory / "pods", directory / "foreign")
    assert result.stderr == ""
    assert result.stdout == (
        f"PathInTheWay target_path: '{directory}/foreign/target' cannot be used: "
        "Permission denied\n"
    )


@pytest.mark.slow
def test_bind_mode_fails_to_start_without_privileges(
    directory: Path,
) -> None:
    result = run(SERVE_PROGRAM, directory / "pods")
    assert result.returncode == 2
    assert result.stderr.splitlines()[-1] == (
        "Error: Invalid value for --node-mounts: bind mode requires "
        + (
            "root with CAP_SYS_ADMIN (`privileged: true` in a container)"
            if sys.platform == "linux"
            else "Linux"
        )
    )
    assert list((directory / "pods").iterdir()) == []


@pytest.mark.parametrize(
    ("number", "reason"),
    [
        (errno.ENOSYS, "requires Linux 5.12"),
        (errno.EINVAL, "does not work in a user namespace"),
        (errno.ENOSPC, "cannot create a mount: No space"),
    ],
)
def test_bind_mode_says_why_the_kernel_refuses_a_mount(monkeypatch, number, reason):
    def refuse(*arguments):
        raise OSError(number, os.strerror(number))

    monkeypatch.setattr(mount_api, "call", refuse)

    with pytest.raises(CannotMount, match=reason):
        require_mounts()
