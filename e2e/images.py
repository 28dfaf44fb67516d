"""Build the container images that real nodes preload.

The images contain the user's own sidecar builds if the make variable PROGRAMS or ATTACHER is set.
"""

from e2e.cluster.programs import Programs
from tools import node_images

if __name__ == "__main__":
    node_images.main(Programs.from_environment().command)
