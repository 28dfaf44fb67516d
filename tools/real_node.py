"""Prepare this machine for real nodes: `python -m tools.real_node`."""

import sys

from cluster.builds.real_node import main

if __name__ == "__main__":
    sys.exit(main())
