"""Build the node images with the sidecars that PROGRAMS and ATTACHER select."""

from e2e.cluster.programs import Programs
from tools import node_images

if __name__ == "__main__":
    node_images.main(Programs.from_environment().command)
