"""Earlier releases, which the upgrade tests install first."""

from pathlib import Path

import pytest

from cluster.builds.node_images import RELEASE_DRIVERS, extract_release
from cluster.objects.kinds import Json


def release_image(commit: str, checkout: Path) -> Json:
    """Extract a release into `checkout`, and return the `images` entry that selects its image."""
    if not extract_release(commit, checkout):
        pytest.skip(f"the git history does not have the commit {commit}")
    name, _, tag = RELEASE_DRIVERS[commit].partition(":")
    return {"name": "mockdriver", "newName": name, "newTag": tag}
