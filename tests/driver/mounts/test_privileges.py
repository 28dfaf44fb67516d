"""Targets are made and removed without privileges: by somebody who is not root."""

from __future__ import annotations

import os
import subprocess
import sys
import tempfile
from collections.abc import Iterator
from pathlib import Path

import pytest

from tests.packaging.tree import ROOT

NOBODY = 65_534

PROGRAM = """
import os, sys
from pathlib import Path
from mockdriver.driver.mounts.directory_targets import DirectoryTargets
from mockdriver.driver.mounts.targets import Target, Use

pods, foreign = map(Path, sys.argv[1:])
if os.getuid() == 0:
    os.setgroups([])
    os.setgid({nobody})
    os.setuid({nobody})
for block in (False, True):
    for readonly in (False, True):
        target = str(pods / f"target-{{block}}-{{readonly}}")
        use = Use(b"", 1, readonly=readonly, block=block)
        made = DirectoryTargets().publish(Target(target, "vol-1", use))
        assert os.path.exists(target)
        # By the mark alone, as after a restart, where there are marks.
        assert DirectoryTargets().unpublish(Target(target, "vol-1", made=made)), target
        assert not os.path.exists(target)
try:
    DirectoryTargets().publish(Target(str(foreign / "target"), "vol-1", Use(b"", 1)))
except Exception as error:
    print(type(error).__name__, error)
"""


REAL_MOUNTS = """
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
def folder() -> Iterator[Path]:
    """Make a folder that everybody may pass through and nobody may read, with one for NOBODY.

    Not below pytest's own, which only its owner may pass through.
    """
    with tempfile.TemporaryDirectory(prefix="mockdriver-test-") as name:
        folder = Path(name)
        (folder / "pods").mkdir()
        (folder / "foreign").mkdir()
        if os.getuid() == 0:
            os.chown(folder / "pods", NOBODY, NOBODY)
        (folder / "foreign").chmod(0o555)
        folder.chmod(0o311)
        yield folder
        folder.chmod(0o700)


def run(program: str, *arguments: Path) -> subprocess.CompletedProcess[str]:
    """Run a program that gives up root's rights, if these tests have them."""
    return subprocess.run(
        [sys.executable, "-c", program.format(nobody=NOBODY), *arguments],
        cwd=ROOT,
        capture_output=True,
        text=True,
        check=False,
        timeout=60,
    )


def test_whoever_may_write_to_the_parent_can_publish_there(folder: Path) -> None:
    done = run(PROGRAM, folder / "pods", folder / "foreign")
    assert done.stderr == ""
    assert done.stdout == (
        f"PathInTheWay target_path: '{folder}/foreign/target' cannot be used: Permission denied\n"
    )


def test_without_privileges_for_real_mounts_a_server_says_so_and_does_not_start(
    folder: Path,
) -> None:
    done = run(REAL_MOUNTS, folder / "pods")
    assert done.returncode == 2
    assert done.stderr.splitlines()[-1] == (
        "Error: Invalid value for --node-mounts: bind mode requires "
        + (
            "root with CAP_SYS_ADMIN (`privileged: true` in a container)"
            if sys.platform == "linux"
            else "Linux"
        )
    )
    assert list((folder / "pods").iterdir()) == []
