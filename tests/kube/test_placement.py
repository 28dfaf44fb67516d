"""`mockdriver pin-volume` keeps the controller on its state file's node across reinstalls.

The tests use an in-memory Kubernetes API.
"""

import copy
import os
from types import SimpleNamespace

import pytest
from click.testing import CliRunner

from mockdriver.cli import main, pin_volume
from mockdriver.kube import placement

LEASE = "/apis/coordination.k8s.io/v1/namespaces/kube-system/leases/mockdriver-placement"
VOLUME, POD = "/api/v1/persistentvolumes/pv", "/api/v1/namespaces/ns/pods/controller"
AFRESH = "kubectl -n kube-system annotate --overwrite lease mockdriver-placement pv-"


def merge(target, patch):
    for key, value in patch.items():
        if isinstance(value, dict):
            merge(target.setdefault(key, {}), value)
        else:
            target[key] = value


class Cluster:
    """A fake Kubernetes API with the nodes a and b. Node a's state file is `directory / "a"`."""

    namespace = "ns"

    def __init__(self, directory):
        self.directory, self.events = directory, []
        claim = "/api/v1/namespaces/ns/persistentvolumeclaims/state"
        self.objects = {claim: {"spec": {"volumeName": "pv"}}}
        for name in "ab":
            self.add_node(name, uid=f"uid-{name}")
        self.install()

    def add_node(self, name, uid):
        labels = {"kubernetes.io/hostname": f"host-{name}"}
        metadata = {"name": name, "uid": uid, "labels": labels}
        self.objects[f"/api/v1/nodes/{name}"] = {"metadata": metadata}

    def install(self):
        self.objects[VOLUME] = {"metadata": {}, "spec": {"hostPath": {"path": "/host/state"}}}

    def request(self, method, url, body=None):
        path, _, query = url.partition("?")
        if method == "POST":
            self.events.append(body["message"])
        elif method == "DELETE":
            del self.objects[path]
        elif method == "PUT":
            self.objects[path] = body
        elif method == "PATCH":
            merge(self.objects[path], body)
        elif query:
            prefix = f"{path}/{query.partition('metadata.name=')[2]}"
            return {"items": [it for key, it in self.objects.items() if key.startswith(prefix)]}
        return copy.deepcopy(self.objects.get(path))

    def start(self, node):
        """Simulate a new controller pod on `node`, with pin-volume as its init container.

        If pin-volume succeeds, create the state file, as the controller would.
        """
        self.objects[POD] = {"metadata": {"namespace": "ns", "name": "controller", "uid": "1"}}
        file = self.directory / node
        flags = ["--claim=state", "--pod=controller", "--driver-name=mock", f"--state-file={file}"]
        result = CliRunner().invoke(main, ["pin-volume", f"--node={node}", *flags])
        assert isinstance(result.exception, SystemExit | None), result.exception
        if result.exit_code == 0:
            file.touch()
        return SimpleNamespace(started=result.exit_code == 0, output=result.output)

    @property
    def record(self):
        return self.objects[LEASE]["metadata"]["annotations"]

    @property
    def pinned_to(self):
        affinity = self.objects[VOLUME]["spec"].get("nodeAffinity")
        terms = affinity["required"]["nodeSelectorTerms"] if affinity else []
        return [host for term in terms for host in term["matchExpressions"][0]["values"]]


@pytest.fixture
def cluster(tmp_path, monkeypatch):
    """A cluster in which the controller has run on node a, and the driver was then reinstalled."""
    cluster = Cluster(tmp_path)
    monkeypatch.setattr(pin_volume, "KubeApi", lambda: cluster)
    monkeypatch.setattr(placement, "SCHEDULER_SECONDS", 0)
    assert cluster.start("a").started
    assert (cluster.record, cluster.pinned_to) == ({"pv": "a/uid-a"}, ["host-a"])
    cluster.install()
    return cluster


@pytest.mark.parametrize("stale_state", [False, True])
def test_controller_pod_on_a_node_without_its_state_file_is_replaced(
    cluster, tmp_path, stale_state
):
    if stale_state:
        (tmp_path / "b").touch()

    for _ in range(2):  # The kubelet can rerun the init container before the pod is gone.
        assert not cluster.start("b").started
        assert POD not in cluster.objects
        assert cluster.pinned_to == ["host-a"]

    assert cluster.start("a").started
    assert cluster.events == []


def test_controller_cannot_start_while_pinned_to_a_deleted_node(cluster):
    del cluster.objects["/api/v1/nodes/a"]

    result = cluster.start("b")

    assert (result.started, cluster.pinned_to) == (False, [])
    assert 'the state file is on node "a", which no longer exists' in result.output
    assert AFRESH in result.output
    assert cluster.events == [result.output.removeprefix("Error: ").strip()]
    cluster.record.clear()
    assert cluster.start("b").started
    assert cluster.record == {"pv": "b/uid-b"}


def test_controller_starts_on_a_recreated_node_only_if_the_state_file_exists(cluster, tmp_path):
    cluster.add_node("a", uid="same-disk")
    assert cluster.start("a").started

    cluster.add_node("a", uid="new-disk")
    (tmp_path / "a").unlink()
    result = cluster.start("a")

    assert not result.started
    assert AFRESH in result.output


def test_state_file_need_not_be_readable(cluster, monkeypatch):
    """With shared-data, the file belongs to another user, and pin-volume has no capabilities."""
    monkeypatch.setattr(os, "access", lambda *_: False)

    assert cluster.start("a").started
    assert cluster.events == []


def test_deleted_state_file_is_reported(cluster, tmp_path):
    (tmp_path / "a").unlink()

    assert cluster.start("a").started
    (warning,) = cluster.events
    assert 'node "a" has no state file, so the controller starts with an empty cloud' in warning


@pytest.mark.parametrize(("provisioner", "warnings"), [("mock", 1), ("other", 0)])
def test_pin_volume_warns_if_volumes_exist_but_no_node_is_recorded(cluster, provisioner, warnings):
    del cluster.objects[LEASE]
    annotations = {"pv.kubernetes.io/provisioned-by": provisioner}
    cluster.objects["/api/v1/persistentvolumes/kept"] = {"metadata": {"annotations": annotations}}

    assert cluster.start("b").started
    assert sum("lease mockdriver-placement pv=NODE" in text for text in cluster.events) == warnings


def test_manually_written_pin_record_needs_only_the_node_name(cluster):
    cluster.record.update(pv="a", other="b/uid-b")

    assert not cluster.start("b").started
    assert cluster.start("a").started
    assert cluster.record == {"pv": "a/uid-a", "other": "b/uid-b"}


def test_existing_node_affinity_is_accepted_only_if_its_node_has_a_state_file(cluster, tmp_path):
    cluster.objects[VOLUME]["spec"]["nodeAffinity"] = {"required": {"nodeSelectorTerms": []}}
    assert 'nodeAffinity selected node "b"' in cluster.start("b").output

    (tmp_path / "b").touch()

    assert cluster.start("b").started
    assert cluster.record == {"pv": "b/uid-b"}


def test_pin_volume_ignores_a_csi_persistent_volume(cluster):
    cluster.objects[VOLUME]["spec"] = {"csi": {}}

    assert cluster.start("b").started
    assert (cluster.record, cluster.pinned_to) == ({"pv": "a/uid-a"}, [])
