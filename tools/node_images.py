"""Build the images of real nodes: `python -m tools.node_images`."""

from cluster.builds.node_images import main

if __name__ == "__main__":
    main(release_images=True)
