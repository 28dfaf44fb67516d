"""A stand-in for a csi-attacher that implements KEP-6011, to test the make variable ATTACHER.

It runs the released attacher and the node-info sidecar with one identity, and exits when either
does. With the feature gate off, it runs only the attacher.
"""

from __future__ import annotations

import argparse
import os
import sys
from pathlib import Path

from cluster.builds.kubernetes_programs import BINARIES
from cluster.processes import exiting_with_parent
from cluster.programs import GATE

_SHARED_FLAGS = ("kubeconfig", "timeout", "retry-interval-start", "retry-interval-max")

_RUN_COPY = """
import sys, mockdriver.cli, mockdriver.sidecar
mockdriver.sidecar.__path__ = [sys.argv.pop(1)]
mockdriver.cli.main()
"""


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__, allow_abbrev=False)
    parser.add_argument("--csi-address", type=Path, required=True)
    parser.add_argument("--feature-gates", required=True)
    parser.add_argument("--sidecar-source", help="a changed copy of mockdriver/sidecar to run")
    for name in _SHARED_FLAGS:
        parser.add_argument(f"--{name}", dest=name)
    options, attacher_flags = parser.parse_known_args()
    shared = [f"--{name}={value}" for name in _SHARED_FLAGS if (value := getattr(options, name))]
    address, proxy = str(options.csi_address), str(options.csi_address.with_name("attacher.sock"))
    if options.feature_gates == f"{GATE}=true":
        source = options.sidecar_source
        program = ["-c", _RUN_COPY, source] if source else ["-m", "mockdriver"]
        sockets = ["--csi-address", address, "--proxy-address", proxy]
        _start([sys.executable, *program, "node-info-sidecar", *sockets, *shared])
        address = proxy
    _start([str(BINARIES / "csi-attacher"), "--csi-address", address, *shared, *attacher_flags])
    return os.waitstatus_to_exitcode(os.wait()[1])


def _start(command: list[str]) -> None:
    os.posix_spawn(sys.executable, exiting_with_parent(command), os.environ)


if __name__ == "__main__":
    sys.exit(main())
