"""Tests crash recovery by killing a process at each step of publishing and copying a volume.

Usage: `python -m tests.mounts.crashes DIRECTORY KIND`, where KIND is "block", "directory" or
a file system type.

A step is a system call that changes state. After each kill, a new process must be able to use the
volume and then clean up completely. The program prints the number of steps.
"""

from __future__ import annotations

import os
import signal
import sys
import traceback
from collections.abc import Callable
from itertools import count
from pathlib import Path
from types import FrameType

from mockdriver.mounts import loop_devices
from mockdriver.mounts.bind_targets import BindTargets
from mockdriver.mounts.targets import Target, VolumeAccess
from tests.mounts.bound_node import TokenlessVolumes, capability_for, private_mount_namespace

MUTATING_CALLS = {
    *("mkdir", "rmdir", "rename", "unlink", "mknod", "truncate", "ftruncate", "ioctl", "flock"),
    *("chmod", "fchmod", "setxattr", "fork_exec", "close", "dup"),
}


def kill_at(step: int) -> Callable[[FrameType, str, object], None]:
    """Return a `sys.setprofile` hook that kills this process when it reaches step number `step`."""
    steps = count(1)

    def profile(frame: FrameType, event: str, function: object) -> None:
        by_python = event == "c_call" and getattr(function, "__name__", "") in MUTATING_CALLS
        by_ctypes = event == "call" and frame.f_code.co_name == "_checked"
        if (by_python or by_ctypes) and next(steps) == step:
            os.kill(os.getpid(), signal.SIGKILL)

    return profile


def run_in_child(work: Callable[[], None]) -> int:
    """Run `work` in a child process. Return its exit code, or the negated signal number."""
    pid = os.fork()
    if pid == 0:
        try:
            work()
        except BaseException:
            traceback.print_exc()
            os._exit(1)
        os._exit(0)
    return os.waitstatus_to_exitcode(os.waitpid(pid, 0)[1])


def main(directory: Path, kind: str) -> None:
    volumes, target = directory / "volumes", directory / "pods" / "target"
    target.parent.mkdir()
    capability = capability_for(kind, group="77")
    use = VolumeAccess(capability.SerializeToString(), 1, mount_group="77", block=kind == "block")
    file = target if kind == "block" else target / "file"

    def cycle() -> None:
        contents = TokenlessVolumes(volumes)
        targets = BindTargets(contents.mounts)
        targets.publish(Target(str(target), "vol", use, 2**30))
        file.write_bytes(b"hello")
        contents.copy({"vol": "snap"})
        targets.unpublish(Target(str(target), "vol"))
        contents.remove("vol")

    def recover() -> None:
        contents = TokenlessVolumes(volumes)
        targets = BindTargets(contents.mounts)
        targets.publish(Target(str(target), "vol", use, 2**30))
        if kind != "block":
            file.write_bytes(b"again")
        contents.copy({"vol": "snap-2"})
        assert targets.unpublish(Target(str(target), "vol"))
        contents.remove_partial_copies()
        for id in ("vol", "snap", "snap-2"):
            contents.remove(id)

    for step in count(1):

        def run_until_killed(step: int = step) -> None:
            sys.setprofile(kill_at(step))
            cycle()

        exit_code = run_in_child(run_until_killed)
        images = [path for path in volumes.glob("*/*") if path.name == kind]
        assert exit_code in {0, -signal.SIGKILL}
        assert run_in_child(recover) == 0, f"after step {step}"
        assert not any(map(loop_devices.numbers, filter(Path.exists, images)))
        assert str(directory) not in Path("/proc/self/mountinfo").read_text(), f"after step {step}"
        assert list(target.parent.iterdir()) == [], f"after step {step}"
        assert [path.name for path in volumes.iterdir()] == [".mockdriver"], f"after step {step}"
        if exit_code == 0:
            sys.stdout.write(f"{step}\n")
            return


if __name__ == "__main__":
    with private_mount_namespace():
        main(Path(sys.argv[1]), sys.argv[2])
