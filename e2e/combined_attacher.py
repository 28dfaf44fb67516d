"""A stand-in for a csi-attacher that implements KEP-6011, to test the make variable ATTACHER.

It runs the released attacher and the node-info sidecar with one identity, and exits when either
does.
"""

from __future__ import annotations

import argparse
import os
import sys
from pathlib import Path

from e2e.cluster.processes import exiting_with_parent
from tools.kubernetes_programs import BINARIES

_SHARED_FLAGS = ("kubeconfig", "timeout", "retry-interval-max")


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__, allow_abbrev=False)
    parser.add_argument("--csi-address", type=Path, required=True)
    parser.add_argument("--feature-gates", required=True)
    for name in _SHARED_FLAGS:
        parser.add_argument(f"--{name}", dest=name)
    options, attacher_flags = parser.parse_known_args()
    shared = [f"--{name}={value}" for name in _SHARED_FLAGS if (value := getattr(options, name))]
    driver, proxy = str(options.csi_address), str(options.csi_address.with_name("attacher.sock"))
    # `make explore` recognizes a sidecar by `--csi-address=`, so the children get two words.
    node_info = [sys.executable, "-m", "mockdriver", "node-info-sidecar", "--proxy-address", proxy]
    _start([*node_info, "--csi-address", driver, *shared])
    _start([str(BINARIES / "csi-attacher"), "--csi-address", proxy, *shared, *attacher_flags])
    return os.waitstatus_to_exitcode(os.wait()[1])


def _start(command: list[str]) -> None:
    os.posix_spawn(sys.executable, exiting_with_parent(command), os.environ)


if __name__ == "__main__":
    sys.exit(main())
