"""Mounting on hosts with an older kernel, a newer mkfs or a different kubelet directory."""

import errno
import struct
import subprocess

import pytest

from mockdriver.mounts import file_systems, mount_api
from mockdriver.mounts.directory_targets import DirectoryTargets
from mockdriver.mounts.targets import Target
from mockdriver.request_errors import PathInTheWay
from tests.driver.small_driver import assert_ok
from tests.mounts.bound_node import BoundNode, capability_for, private_mount_namespace

MKFS = """#!/bin/sh
for option; do
  case " {unknown} " in *" $option "*) echo "unknown option $option" >&2; exit 1;; esac
done
echo "$@" >{log}
"""


@pytest.mark.parametrize(
    ("unknown", "options"),
    [
        ("", "-q -i nrext64=0 -i exchange=0 -n parent=0 -m metadir=0"),
        ("exchange=0 parent=0 metadir=0", "-q -i nrext64=0"),
        ("nrext64=0 exchange=0 parent=0 metadir=0", "-q"),
    ],
)
def test_xfs_is_formatted_without_features_that_older_kernels_lack(
    tmp_path, monkeypatch, unknown, options
):
    (tmp_path / "mkfs.xfs").write_text(MKFS.format(unknown=unknown, log=tmp_path / "log"))
    (tmp_path / "mkfs.xfs").chmod(0o755)
    (tmp_path / "xfs").touch()
    monkeypatch.setattr(file_systems, "_SEARCH_PATH", str(tmp_path))

    file_systems.make("xfs", tmp_path / "xfs")

    assert (tmp_path / "log").read_text().split()[:-1] == options.split()


@pytest.mark.mounts
def test_kernel_without_nosymfollow_rejects_only_that_option(tmp_path, monkeypatch):
    call = mount_api.call

    def linux_5_12(number, *arguments):
        if number == mount_api._MOUNT_SETATTR and max(struct.unpack("QQQQ", arguments[3])) > 0xFF:
            raise OSError(errno.EINVAL, "Invalid argument")
        return call(number, *arguments)

    monkeypatch.setattr(mount_api, "call", linux_5_12)
    with private_mount_namespace():
        node = BoundNode(tmp_path)
        assert_ok(node.stage(volume_capability=capability_for("directory")))
        refused = node.publish(volume_capability=capability_for("directory", "nosymfollow"))
        assert "'nosymfollow' requires Linux 5.14" in refused.message
        assert_ok(node.publish(volume_capability=capability_for("directory", "noexec")))
        node.close()


def error_of(operation, path, **fields):
    with pytest.raises(PathInTheWay) as caught:
        getattr(DirectoryTargets(), operation)(Target(str(path), "vol", **fields))
    return caught.value


@pytest.mark.parametrize(
    ("operation", "path"),
    [
        ("stage", "plugins/kubernetes.io/csi/driver/hash/globalmount"),
        ("publish", "pods/uid/volumes/kubernetes.io~csi/pv/mount"),
    ],
)
def test_kubelet_directory_that_the_driver_cannot_see_is_reported_as_a_deployment_error(
    tmp_path, operation, path
):
    error = error_of(operation, tmp_path / "kubelet" / path)
    assert "deploy/components/kubelet-directory" in str(error)
    assert not error.missing

    (tmp_path / "kubelet").mkdir()
    assert error_of(operation, tmp_path / "kubelet" / path).missing


@pytest.mark.mounts
@pytest.mark.parametrize("create", [False, True])
def test_missing_directory_on_a_read_only_file_system_is_reported_as_a_deployment_error(
    tmp_path, create
):
    with private_mount_namespace():
        subprocess.run(["mount", "-t", "tmpfs", "-o", "ro", "none", tmp_path], check=True)
        error = error_of("stage", tmp_path / "snap/x", create_missing_directories=create)
    assert "the driver cannot see" in str(error)
    assert not error.missing
