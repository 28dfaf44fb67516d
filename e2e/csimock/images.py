"""The images that replace those of the csimock manifests.

They get the manifests' names only on the nodes of a csimock run, because other Kubernetes tests
need the real hostpathplugin.
"""

from __future__ import annotations

import re
import subprocess

from cluster.builds import kubernetes_programs, node_images
from cluster.builds.kubernetes_forks import KUBERNETES
from cluster.programs import Programs
from tools.bootstrap import ROOT

SIDECARS = {
    "csi-attacher": "csi-attacher",
    "csi-provisioner": "csi-provisioner",
    "csi-resizer": "csi-resizer",
    "csi-node-driver-registrar": "registrar",
}
"""The program of each sidecar image."""

_MANIFESTS = "test/e2e/testing-manifests/storage-csi/mock"

# As process 1, `sleep` would ignore SIGTERM, and each pod deletion would take 30 seconds.
_SHELL_FILE = f"""\
FROM {node_images.DEBIAN}
RUN ln -sf bash /bin/sh
CMD ["sh", "-c", "trap 'exit 0' TERM; sleep infinity & wait"]
"""


def build(programs: Programs) -> dict[str, str]:
    """Build the images, and return the local image for each name that the tests use."""
    dockerfile = (ROOT / "Dockerfile").read_text(encoding="utf-8")
    recipes = {
        "hostpathplugin": (ROOT, f"{dockerfile}FROM csimock\n"),
        "busybox": (node_images.IMAGES, _SHELL_FILE),
        "pause": (node_images.IMAGES, _SHELL_FILE),
    }
    for image, program in SIDECARS.items():
        recipes[image] = node_images.sidecar_recipe(*programs.command(program))
    local = {short: f"localhost/csimock/{short}:e2e" for short in recipes}
    node_images.add({local[short]: recipe for short, recipe in recipes.items()})
    shortened = {name: name.rpartition("/")[2].partition(":")[0] for name in _used_names(programs)}
    return {name: local[short] for name, short in shortened.items() if short in local}


def _used_names(programs: Programs) -> list[str]:
    command = programs.command("storage.test", "--list-images")
    names = subprocess.check_output(command, text=True).split()  # noqa: S603
    for file in (kubernetes_programs.MODULE.source_of(KUBERNETES) / _MANIFESTS).glob("*.yaml"):
        names += re.findall(r"image: (\S+)", file.read_text(encoding="utf-8"))
    return names
