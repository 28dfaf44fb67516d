"""Run e2e tests with real nodes on cgroup v2, in a QEMU guest. This is `make e2e-cgroup-v2`.

A controller belongs to only one hierarchy, so a host with cgroup v1 cannot test v2 in a namespace.
The guest has no network, and its /tmp is a tmpfs. Debian's cloud kernel boots from an NVMe disk
without an initrd. The arguments replace the default selection of tests.
"""

from __future__ import annotations

import platform
import shlex
import shutil
import subprocess
import sys
import tempfile
from pathlib import Path

from cluster.builds import node_images, real_node
from cluster.builds.kubernetes_programs import BINARIES
from cluster.builds.kubernetes_release import COMPONENTS
from cluster.prepare import Parts, prepare
from cluster.programs import GATE_VARIABLE, Programs
from tools import apt
from tools.bootstrap import CACHE, ROOT

_QEMU = "qemu-system-x86_64"
_SYSTEM = CACHE / "kubernetes" / "guest"
"""The guest's Debian, with the Python packages. Delete it to get newer versions."""

_PACKAGES = (
    *real_node.PACKAGES.values(),
    *("containernetworking-plugins", "kmod", "linux-image-cloud-amd64", "python3"),
)
_SOURCES = (
    *("cluster", "csi_spec", "deploy", "e2e", "kubelet_spec", "mockdriver"),
    *("pyproject.toml", "scenarios", "tools"),
)
_DEFAULT_TESTS = ["e2e/test_real_pods.py::test_pods_on_one_node_share_files_that_outlive_them"]
_KERNEL_OPTIONS = (
    "root=/dev/nvme0n1 rootwait rw init=/init console=ttyS0 quiet panic=-1 mitigations=off"
)
_PASSED = "guest: the tests passed"

_INIT = """\
#!/bin/bash
export PATH=/usr/sbin:/usr/bin PYTHONPATH=/project {gate}
mount -t proc proc /proc
mount -t sysfs sysfs /sys
mount -t devtmpfs devtmpfs /dev
mount -t cgroup2 -o nsdelegate cgroup2 /sys/fs/cgroup
mount -t tmpfs tmpfs /run
mount -t tmpfs -o nodev,nosuid tmpfs /tmp
modprobe --all bridge loop overlay veth
ip link set lo up
echo "guest: /sys/fs/cgroup is $(stat --file-system --format=%T /sys/fs/cgroup)"
cd /project
python3 -m tools.real_node && python3 -m pytest --color=no --tb=short {tests} && echo {passed}
echo b >/proc/sysrq-trigger
"""


def main(arguments: list[str]) -> int:
    """Boot the guest, show its console, and return 0 if its tests pass."""
    if platform.machine() != "x86_64":
        sys.exit(f"cgroup_v2: the host is {platform.machine()}, but the guest needs x86_64")
    if not shutil.which(_QEMU) and not (apt.can_install() and apt.install(["qemu-system-x86"])):
        sys.exit(f"cgroup_v2: this needs root and {_QEMU}; on Debian, install qemu-system-x86")
    programs = Programs.from_environment()
    prepare(programs, Parts.REAL_NODES)
    if not _SYSTEM.exists():
        _install_system()
    with tempfile.TemporaryDirectory(dir=_SYSTEM.parent) as directory:
        root, disk = Path(directory, "root"), Path(directory, "disk")
        _run("cp", "--archive", "--link", _SYSTEM, root)
        _add_project(root, programs, arguments or _DEFAULT_TESTS)
        _run("mkfs.ext4", "-q", "-d", root, disk, "16G")
        return 0 if _PASSED in _boot(disk) else 1


def _install_system() -> None:
    partial = _SYSTEM.with_suffix(".unfinished")
    _run("rm", "--recursive", "--force", "--one-file-system", partial)
    _run(
        *("env", "INITRD=No", "unshare", "--mount", "mmdebstrap", "--variant=minbase"),
        *(f"--include={','.join(_PACKAGES)}", "--dpkgopt=force-unsafe-io"),
        *(f"--keyring={real_node.DEBIAN_KEYRING}", node_images.DEBIAN_RELEASE, partial),
    )
    _run(
        *(sys.executable, "-m", "pip", "install", "--quiet", "--require-hashes", "--no-deps"),
        *("--python-version=3.11", "--only-binary=:all:", "--root-user-action=ignore"),
        f"--requirement={ROOT}/requirements/dev.lock",
        f"--target={partial}/usr/local/lib/python3.11/dist-packages",
    )
    (partial / "etc/hosts").write_text("127.0.0.1 localhost\n", encoding="ascii")
    partial.rename(_SYSTEM)


def _add_project(root: Path, programs: Programs, tests: list[str]) -> None:
    """Add the sources, the programs, the node images and the init script to the guest."""
    project = root / "project"
    binaries = project / ".cache" / BINARIES.relative_to(CACHE)
    images = project / ".cache" / node_images.IMAGES.relative_to(CACHE)
    binaries.mkdir(parents=True)
    images.mkdir()
    _run("cp", "--archive", *(ROOT / name for name in _SOURCES), project)
    _run("cp", "--archive", "--link", node_images.UNPACKED, images)
    for name in (*COMPONENTS, "csi-attacher", "csi-provisioner"):
        shutil.copy(programs.command(name)[0], binaries / name)
    gate = f"{GATE_VARIABLE}={'on' if programs.gate else 'off'}"
    script = _INIT.format(gate=gate, tests=shlex.join(tests), passed=_PASSED)
    (root / "init").write_text(script, encoding="utf-8")
    (root / "init").chmod(0o755)


def _boot(disk: Path) -> list[str]:
    """Run the guest until it stops, and return the lines of its console."""
    command = [
        # Software emulation works on every host, unlike nested KVM. With -icount, the guest's clock
        # counts instructions, so its timeouts do not depend on the speed of the emulation.
        *(_QEMU, "-accel", "tcg", "-icount", "shift=0", "-m", "4G", "-no-reboot"),
        *("-nic", "none", "-display", "none", "-serial", "stdio"),
        *("-drive", f"file={disk.name},format=raw,if=none,id=disk,cache=unsafe"),
        *("-device", "nvme,drive=disk,serial=disk", "-kernel", str(_SYSTEM / "vmlinuz")),
        *("-append", _KERNEL_OPTIONS),
    ]
    lines = []
    with subprocess.Popen(  # noqa: S603
        command, cwd=disk.parent, stdin=subprocess.DEVNULL, stdout=subprocess.PIPE, errors="replace"
    ) as guest:
        assert guest.stdout is not None
        for line in guest.stdout:
            print(line, end="", flush=True)
            lines.append(line.strip())
    return lines


def _run(*command: str | Path) -> None:
    subprocess.run(command, check=True)  # noqa: S603


if __name__ == "__main__":
    sys.exit(main(sys.argv[1:]))
