"""Starts agents that make real mounts, and reaches the files in their volumes."""

from tests.mounts.bound_node import capability_for


def bind(directory):
    return "--node-mounts", "bind", "--volumes-dir", directory


def local_agent(cluster, name):
    return cluster.agent(name, *bind(cluster.directory / name), share_mounts=True)


def mounted_file(node, volume, kind="directory"):
    target = node.mount(volume, capability_for(kind))
    return target if kind == "block" else target / "file"
