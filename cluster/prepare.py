"""Build or install the programs and images of the local cluster.

Each command prepares only the parts that it uses, and `make kubernetes` prepares all of them. The
requirements are checked first, because a build can take many minutes. The images contain the user's
own sidecar builds if PROGRAMS or ATTACHER is set.
"""

from __future__ import annotations

import argparse
import subprocess
import sys
from collections.abc import Sequence
from enum import Flag, auto
from pathlib import Path

from cluster.builds import attacher_image, kubernetes_programs, node_images, real_node
from cluster.builds.kubernetes_release import COMPONENTS, Release
from cluster.programs import GATE, ProgramNotFound, Programs
from tools import go_programs


class Parts(Flag):
    """What a cluster has besides its control plane and the sidecar programs."""

    HOLLOW_NODES = auto()
    REAL_NODES = auto()
    MANIFESTS = auto()
    """The images of the driver and the sidecars, which the manifests in deploy/ use."""
    EARLIER_RELEASES = auto()
    """The driver images that the upgrade tests start from."""
    STORAGE_SUITE = auto()


_PROGRAMS = {
    Parts.HOLLOW_NODES: ["hollownode", "upstreammock"],
    Parts.REAL_NODES: ["kubelet"],
    Parts.STORAGE_SUITE: ["agnhost", "ginkgo", "storage.test"],
}
_CONTROL_PLANE = [name for name in COMPONENTS if name != "kubelet"]


def main(arguments: list[str]) -> None:
    """Prepare everything that this machine can use. Raises SystemExit on an error."""
    parser = argparse.ArgumentParser(prog="make kubernetes", description=__doc__)
    parser.add_argument("--hollow", action="store_true", help="the nodes will run no containers")
    parser.add_argument("--empty", action="store_true", help="the cluster will have no driver")
    options = parser.parse_args(arguments)
    programs = Programs.from_environment()
    parts = cluster_parts(programs, hollow=options.hollow, empty=options.empty)
    if Parts.REAL_NODES in parts and programs.release is None:
        parts |= Parts.HOLLOW_NODES | Parts.EARLIER_RELEASES | Parts.STORAGE_SUITE
    prepare(programs, parts, tools=["grpcurl"])


def cluster_parts(programs: Programs, *, hollow: bool = False, empty: bool = False) -> Parts:
    """Return the parts of `make cluster`, which has real nodes where it can.

    Raises SystemExit if an option needs real nodes, and they are not available.
    """
    if not hollow:
        real_node.install_packages()
    reason = "HOLLOW=1 is set" if hollow else real_node.unavailable_reason()
    if reason is None:
        return Parts.REAL_NODES | Parts.MANIFESTS
    if programs.release is not None or empty:
        option = f"KUBERNETES={programs.release.setting!r}" if programs.release else "EMPTY=1"
        raise SystemExit(
            f"{option} needs real nodes, but they are not available: {reason}. Without that "
            "option, the cluster can use hollow nodes."
        )
    print(f"prepare: only hollow nodes are available: {reason}", file=sys.stderr)
    return Parts.HOLLOW_NODES


def prepare(programs: Programs, parts: Parts, *, tools: Sequence[str] = ()) -> None:
    """Prepare these parts, and the `tools` of tools/go. Raises SystemExit on an error."""
    if Parts.STORAGE_SUITE in parts and programs.release is not None:
        _require_storage_suite(programs)
    if Parts.REAL_NODES in parts and real_node.main() != 0:
        raise SystemExit(1)
    pinned = kubernetes_programs.sidecar_names()
    if programs.release is None:
        pinned += [*_CONTROL_PLANE, *(name for part in parts for name in _PROGRAMS.get(part, []))]
    else:
        programs.release.install()
        _check_components(programs, programs.release)
    if Parts.REAL_NODES in parts:
        node_images.debian_only()  # before the long build, because it depends on the host's tools
    kubernetes_programs.main(pinned)
    for name in tools:
        go_programs.program(name)
    if Parts.MANIFESTS in parts:
        node_images.main(
            programs.command,
            test_images=Parts.STORAGE_SUITE in parts and programs.release is None,
            release_images=Parts.EARLIER_RELEASES in parts,
        )
        if programs.gate:
            attacher_image.build(programs)
        _warn_about_scripts(programs)


def _warn_about_scripts(programs: Programs) -> None:
    """Warn instead of failing, because a wrapper script works for sidecars outside pods."""
    for name in sorted({*programs.own_names()} & {*kubernetes_programs.sidecar_names()}):
        path = Path(programs.command(name)[0])
        with path.open("rb") as file:
            if file.read(2) == b"#!":
                print(
                    f"warning: {path} is a script, and its image lacks any program that it wraps. "
                    f"For a pod, pass the binary, and list its flags in {name}.flags in PROGRAMS.",
                    file=sys.stderr,
                )


def _require_storage_suite(programs: Programs) -> None:
    if missing := [name for name in ("ginkgo", "storage.test") if not _has(programs, name)]:
        raise SystemExit(
            f"KUBERNETES selects a release without {' and '.join(missing)}; omit KUBERNETES, or "
            "supply them with PROGRAMS"
        )


def _check_components(programs: Programs, release: Release) -> None:
    """Raise SystemExit if a component is missing, or if it lacks a feature gate that is on."""
    if missing := [name for name in COMPONENTS if not _has(programs, name)]:
        raise SystemExit(
            f"KUBERNETES is {release.setting!r}, but {release.directory} lacks these "
            f"executables: {', '.join(missing)}"
        )
    if programs.gate and GATE not in _api_server_output(programs, "--help"):
        raise SystemExit(
            f"GATE is 'on', but {_api_server_output(programs, '--version')} has no feature gate "
            f"{GATE}. The KEP-6011 flow needs Kubernetes 1.38 or later. Omit GATE for the "
            "traditional flow, or omit KUBERNETES to build 1.38."
        )


def _has(programs: Programs, name: str) -> bool:
    try:
        programs.command(name)
    except ProgramNotFound:
        return False
    return True


def _api_server_output(programs: Programs, flag: str) -> str:
    binary = programs.command("kube-apiserver")[0]
    return subprocess.check_output([binary, flag], text=True).strip()  # noqa: S603


if __name__ == "__main__":
    main(sys.argv[1:])
