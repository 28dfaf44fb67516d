"""Build `csi-attacher:dev`, the image that the deployment guide uses for the reader's attacher."""

from __future__ import annotations

import json

from cluster.builds import node_images
from cluster.builds.kubernetes_programs import BINARIES
from cluster.programs import GATE, Programs

_IMAGE = "docker.io/library/csi-attacher:dev"

# Like a real attacher, the stand-in needs the feature gate, and connects to --csi-address.
_STAND_IN_SCRIPT = f"""\
echo "This is a stand-in: the released csi-attacher and mockdriver's node-info sidecar."
for flag; do
  case $flag in
    --csi-address=*) address=$flag ;;
    --feature-gates={GATE}=true) gate=on ;;
    *) other_flags+=("$flag") ;;
  esac
done
: "${{gate:?{GATE} is off}}"
trap exit TERM
TMPDIR=/dev/shm mockdriver node-info-sidecar "$address" --proxy-address=/dev/shm/proxy.sock &
/csi-attacher --csi-address=/dev/shm/proxy.sock "${{other_flags[@]}}" &
wait -n
"""

_STAND_IN_FILE = f"""\
FROM {node_images.DRIVER}
COPY csi-attacher /csi-attacher
ENTRYPOINT {json.dumps(["bash", "-c", _STAND_IN_SCRIPT, "csi-attacher"])}
"""


def build(programs: Programs) -> None:
    """Add the image to the nodes. It has the user's csi-attacher, or else a stand-in."""
    if "csi-attacher" in programs.own_names():
        recipe = node_images.sidecar_recipe(*programs.command("csi-attacher"))
    else:
        recipe = (BINARIES, _STAND_IN_FILE)
    node_images.add({_IMAGE: recipe})
