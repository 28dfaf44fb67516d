"""A real node changes no setting of its host, and looks for no server outside the cluster."""

import tempfile
from pathlib import Path

import psutil

from cluster import real_nodes
from cluster.machine import KUBELET_SYSCTLS
from cluster.objects.pods import pod
from cluster.waiting import wait_until


def host_settings():
    return {name: Path("/proc/sys", name).read_text() for name in KUBELET_SYSCTLS}


def init_process(node):
    (init,) = psutil.Process(node.process.pid).children()
    return Path("/proc", str(init.pid))


def test_kubelet_writes_its_kernel_settings_to_copies(containers, environment):
    before = host_settings()

    (node,) = environment.start_real_nodes(["i-1"])

    assert host_settings() == before
    on_node = init_process(node) / "root/proc/sys/kernel/panic_on_oops"
    assert on_node.read_text().strip() == "1"
    assert on_node.samefile(init_process(node) / "root/run/sysctl/kernel/panic_on_oops")


def test_image_pull_fails_without_leaving_the_node(containers, environment, namespace):
    (node,) = environment.start_real_nodes(["i-1"])
    assert (init_process(node) / "root/etc/resolv.conf").read_text() == "nameserver 127.0.0.1\n"
    manifest = pod("pulling", claims=[], node_selector={}, nodeName=node.name)
    manifest["spec"]["containers"][0] |= {
        "image": "registry.invalid/app",
        "imagePullPolicy": "Always",
    }

    namespace.create(manifest)

    failure, *_ = wait_until(
        lambda: [event for event in namespace.events() if "Failed to pull" in event],
        "the pull has failed",
    )
    assert "dial tcp 127.0.0.1:1: connect: connection refused" in failure


def test_images_on_another_file_system_are_linked_and_their_database_is_copied(
    tmp_path, monkeypatch
):
    layer, database = "overlayfs/snapshots/1/fs", "bolt/meta.db"
    for name in (f"{layer}/program", database):
        (tmp_path / name).parent.mkdir(parents=True)
        (tmp_path / name).write_text("original")
    monkeypatch.setattr(real_nodes, "UNPACKED", tmp_path)

    with tempfile.TemporaryDirectory(dir="/dev/shm") as other:
        root = Path(other, "containerd")
        real_nodes._copy_images(root)

        assert (root / layer / "program").samefile(tmp_path / layer / "program")
        assert (root / database).read_text() == "original"
        assert not (root / database).samefile(tmp_path / database)
