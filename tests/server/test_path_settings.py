"""The scenario settings that relax the rules for staging and target paths."""

import pytest

from mockdriver.testing import CsiError, start

pytestmark = pytest.mark.usefixtures("forked_drivers")

MOUNT = {"mount": {}, "access_mode": {"mode": "SINGLE_NODE_WRITER"}}


def scenario(**driver):
    return {
        "scenario": "s",
        "driver": driver,
        "cloud": {"instances": [{"id": "n", "published": ["a"]}]},
    }


@pytest.mark.parametrize(
    ("setting", "parent"), [("follow_symlinks", "link"), ("create_missing_directories", "new/dir")]
)
def test_rejected_path_error_names_the_setting_that_would_allow_it(setting, parent, tmp_path):
    for name in ("staging", "pods"):
        (tmp_path / name).mkdir()
    (tmp_path / "link").symlink_to(tmp_path)
    staging, target = tmp_path / parent / "staging", tmp_path / parent / "pods" / "target"
    request = {"volume_id": "a", "volume_capability": MOUNT, "staging_target_path": str(staging)}

    with start(scenario()) as mock, pytest.raises(CsiError, match=f"driver.{setting}: true"):
        mock.csi.node.NodeStageVolume(**request)

    with start(scenario(**{setting: True})) as mock:
        node = mock.csi.node
        node.NodeStageVolume(**request)
        node.NodePublishVolume(**request, target_path=str(target))
        (target / "file").write_text("hello")
        assert node.NodeGetVolumeStats(volume_id="a", volume_path=str(target)).usage[0].used == 5
        node.NodeUnpublishVolume(volume_id="a", target_path=str(target))
        assert not target.exists()
