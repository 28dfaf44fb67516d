"""mkfs and resize2fs can outlive a killed driver. They must not touch another volume's data."""

import os
import shutil
import signal
import subprocess
import sys
from contextlib import contextmanager

import pytest

from mockdriver.mounts import file_systems, loop_devices

pytestmark = pytest.mark.mounts

SIZE = 16 * 1024**2


@contextmanager
def orphaned(program, operation, directory):
    """Leave `program` running as an orphan of a killed driver process.

    `operation` is Python code that starts `program`. It runs in a child process, where a wrapper
    script kills that process and then pauses. The real program runs when the `with` block ends, and
    must succeed.
    """
    resume, status = directory / "resume", directory / "status"
    os.mkfifo(resume)
    os.mkfifo(status)
    wrapper = directory / program
    wrapper.write_text(
        "#!/bin/sh\nkill -KILL $PPID\nread _ <resume\n"
        f'{shutil.which(program, path=file_systems._SEARCH_PATH)} "$@" >/dev/null 2>&1\n'
        "echo $? >status\n"
    )
    wrapper.chmod(0o755)
    code = "from mockdriver.mounts.file_systems import *; image = Path('ext4').resolve(); "
    driver = subprocess.run(
        [sys.executable, "-c", code + operation],
        cwd=directory,
        env={**os.environ, "PATH": str(directory)},
        check=False,
    )
    assert driver.returncode == -signal.SIGKILL
    try:
        yield
    finally:
        resume.write_text("\n")
        exit_code = status.read_text()
    assert exit_code == "0\n"


def test_orphaned_mkfs_does_not_format_a_replacement_image(tmp_path):
    image = tmp_path / "ext4"
    image.write_bytes(bytes(SIZE))
    with orphaned("mkfs.ext4", "make('ext4', image)", tmp_path):
        image.unlink()
        image.write_bytes(b"x" * SIZE)
    assert image.read_bytes().count(b"x") == SIZE


def test_orphaned_resize2fs_keeps_its_loop_device_reserved(tmp_path):
    image = tmp_path / "ext4"
    image.write_bytes(bytes(SIZE))
    file_systems.make("ext4", image)
    os.truncate(image, 2 * SIZE)
    with orphaned("resize2fs", "grow(image)", tmp_path):
        assert len(loop_devices.numbers(image)) == 1
