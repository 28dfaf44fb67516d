"""Build or install the programs and images of the local cluster. This is `make kubernetes`.

The make variables are checked first, because a build can take many minutes. The images contain the
user's own sidecar builds if PROGRAMS or ATTACHER is set.
"""

from __future__ import annotations

import argparse
import subprocess
import sys

from e2e.cluster.programs import GATE, ProgramNotFound, Programs
from tools import go_programs, kubernetes_programs, node_images, real_node
from tools.kubernetes_release import COMPONENTS, Release


def main(arguments: list[str]) -> None:
    """Prepare what the make variables select. Raises SystemExit on an error."""
    parser = argparse.ArgumentParser(prog="make kubernetes", description=__doc__)
    parser.add_argument("--hollow", action="store_true", help="the nodes will run no containers")
    parser.add_argument("--empty", action="store_true", help="the cluster will have no driver")
    options = parser.parse_args(arguments)
    programs = Programs.from_environment()
    if programs.release is not None:
        _require_real_nodes(f"KUBERNETES={programs.release.setting!r}", hollow=options.hollow)
    elif options.empty:
        _require_real_nodes("EMPTY=1", hollow=options.hollow)
    _install_programs(programs, [])
    go_programs.program("grpcurl")
    # If containers cannot run, real_node prints the reason and no images are built.
    if real_node.main() == 0:
        node_images.main(programs.command, test_images=programs.release is None)


def prepare_explore(programs: Programs, *, real_nodes: bool) -> None:
    """Prepare only what `make explore` uses. Its driver and sidecars need no image."""
    if programs.release is not None:
        _require_real_nodes(f"KUBERNETES={programs.release.setting!r}", hollow=False)
    _install_programs(programs, [*kubernetes_programs.sidecar_names(), *COMPONENTS, "hollownode"])
    if real_nodes:
        node_images.debian_only()


def _install_programs(programs: Programs, pinned: list[str]) -> None:
    """Install the selected release, or else build the `pinned` programs, or all if it is empty."""
    if programs.release is None:
        kubernetes_programs.main(pinned)
    else:
        programs.release.install()
        _check_components(programs, programs.release)
        kubernetes_programs.main(kubernetes_programs.sidecar_names())


def _require_real_nodes(option: str, *, hollow: bool) -> None:
    if not hollow:
        real_node.install_packages()
    if reason := "HOLLOW=1 is set" if hollow else real_node.unavailable_reason():
        raise SystemExit(
            f"{option} needs real nodes, but they are not available: {reason}. Without that "
            "option, the cluster can use hollow nodes."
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
