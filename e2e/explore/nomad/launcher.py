"""Run `mockdriver explore` against Nomad, in private network, mount and PID namespaces.

By default, Nomad contacts cloud metadata addresses. agent.hcl disables that, and the network
namespace has only a loopback interface.
"""

# ruff: noqa: S603, S607, T201 - a command-line program that runs other programs

from __future__ import annotations

import os
import shutil
import socket
import subprocess
import sys
import tempfile
import traceback
from collections.abc import Sequence
from pathlib import Path

import httpx

from cluster import cgroups
from cluster.waiting import wait_until
from e2e.explore.nomad import workload

CANNOT_EXPLORE = 2

_HERE = Path(__file__).parent
_CGROUP = "nomad"
_PROGRAMS = ("nomad", "unshare", "ip", "cc")
_UNSHARE = ("unshare", "--net", "--mount", "--pid", "--fork", "--kill-child", "--mount-proc")


def unavailable_reason() -> str | None:
    """Return why Nomad cannot or must not run on this host, or None if it can."""
    if missing := [name for name in _PROGRAMS if shutil.which(name) is None]:
        return f"not on PATH: {', '.join(missing)}"
    root = Path("/sys/fs/cgroup")
    if (root / "cgroup.procs").exists():
        return "only cgroup v1 hosts are supported"
    if existing := sorted(root.glob(f"*/{_CGROUP}*")):
        return f"the cgroup {existing[0]} exists, so another Nomad may be running"
    probe = subprocess.run([*_UNSHARE, "true"], capture_output=True, text=True, check=False)
    return f"cannot create namespaces: {probe.stderr.strip()}" if probe.returncode else None


def explore(options: Sequence[str]) -> int:
    """Run `mockdriver explore` with these options against a new Nomad. Return its exit code."""
    if reason := unavailable_reason():
        print(f"nomad: {reason}", file=sys.stderr)
        return CANNOT_EXPLORE
    # The path must be short, because it holds sockets.
    with tempfile.TemporaryDirectory(prefix="n", dir="/tmp") as directory:
        try:
            command = [*_UNSHARE, sys.executable, "-m", __name__, directory, *options]
            return subprocess.run(command, check=False).returncode
        finally:
            cgroups.remove(_CGROUP)  # Namespaces do not isolate cgroups.


def _explore_in_namespaces(directory: Path, options: Sequence[str]) -> int:
    """Run as PID 1. When this process exits, the kernel ends Nomad and removes its mounts."""
    if os.getpid() != 1 or [name for _, name in socket.if_nameindex()] != ["lo"]:
        print("nomad: not in private namespaces; run `python -m e2e.explore`", file=sys.stderr)
        return CANNOT_EXPLORE
    subprocess.run(["ip", "link", "set", "lo", "up"], check=True)
    directory.chmod(0o755)  # Nomad runs tasks as the user `nobody`.
    check = directory / "chroot/bin/check"
    check.parent.mkdir(parents=True)
    subprocess.run(["cc", "-static", "-o", check, _HERE / "check.c"], check=True)
    _start_nomad(directory)
    command = [
        *(sys.executable, "-m", "mockdriver", "explore", f"--endpoint={directory}/control.sock"),
        # Nomad sends an empty topology requirement in every CreateVolume request.
        "--ignore=empty-topology",
        *("--strict", "--settle=10s", "--timeout=3m", *options),
        *("--", sys.executable, "-m", workload.__name__),
    ]
    return subprocess.run(command, check=False).returncode


def _start_nomad(directory: Path) -> None:
    """Start the agent and the plugin, and wait until the plugin is healthy."""
    variables = {
        "PATH": os.environ["PATH"],
        "NOMAD_ADDR": workload.ADDRESS,
        "NOMAD_CLI_SHOW_HINTS": "false",
    }
    agent, plugin = (_render(name, directory) for name in ("agent.hcl", "plugin.hcl"))
    log = directory / "nomad.log"
    with log.open("wb") as output:
        process = subprocess.Popen(
            ["nomad", "agent", f"-config={agent}"], env=variables, stdout=output, stderr=output
        )

    def get(path: str) -> httpx.Response | None:
        if process.poll() is not None:
            raise RuntimeError(f"nomad exited:\n{log.read_text(encoding='utf-8')[-3000:]}")
        try:
            response = api.get(path)
        except httpx.TransportError:
            return None
        return response if response.is_success else None

    def is_plugin_healthy() -> bool:
        response = get(f"plugin/csi/{workload.PLUGIN}")
        counts = ("ControllersHealthy", "NodesHealthy")
        return response is not None and all(response.json()[count] for count in counts)

    with workload.connect() as api:
        wait_until(lambda: get("nodes"), "Nomad has a leader")
        run = ["nomad", "job", "run", "-detach", str(plugin)]
        subprocess.run(run, env=variables, stdout=subprocess.DEVNULL, check=True)
        wait_until(is_plugin_healthy, "the plugin is healthy")


def _render(name: str, directory: Path) -> Path:
    text = (_HERE / name).read_text(encoding="utf-8").replace("@DIR@", str(directory))
    program = Path(sys.executable).with_name("mockdriver")
    (directory / name).write_text(text.replace("@MOCKDRIVER@", str(program)), encoding="utf-8")
    return directory / name


if __name__ == "__main__":
    try:
        sys.exit(_explore_in_namespaces(Path(sys.argv[1]), sys.argv[2:]))
    except Exception:  # Python would exit with 1, which means that there is a finding.
        traceback.print_exc()
        sys.exit(CANNOT_EXPLORE)
