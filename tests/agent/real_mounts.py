"""Starts agents that make real mounts, and reaches the files in their volumes."""

from tests.mounts.bound_node import capability_for

NOT_FORKED = {"PYTHONIOENCODING": "utf-8"}
"""Environment variables that make tests/serving.py start a new interpreter for the process.

That process inherits the test's mount namespace. By default it would be forked from a shared fork
server, which is outside the namespace.
"""


def bind(directory):
    return "--node-mounts", "bind", "--volumes-dir", directory


def local_agent(cluster, name):
    return cluster.agent(name, *bind(cluster.directory / name), variables=NOT_FORKED)


def mounted_file(node, volume, kind="directory"):
    target = node.mount(volume, capability_for(kind))
    return target if kind == "block" else target / "file"
