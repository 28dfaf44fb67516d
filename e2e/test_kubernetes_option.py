"""The make variable KUBERNETES selects the right binaries, and fails before it builds anything."""

import pytest

from cluster import local_cluster, prepare, programs
from cluster.builds import kubernetes_release, node_images, real_node
from cluster.builds.kubernetes_programs import SIDECARS, sidecar_names
from cluster.builds.kubernetes_release import COMPONENTS, Release
from cluster.programs import (
    ATTACHER_VARIABLE,
    GATE_VARIABLE,
    KUBERNETES_VARIABLE,
    PROGRAMS_VARIABLE,
    ProgramNotFound,
    Programs,
)
from e2e import storage_suite


def write_programs(directory, *names, script="echo Kubernetes v1.34.3"):
    directory.mkdir(exist_ok=True)
    for name in names:
        (directory / name).write_text(f"#!/bin/sh\n{script}\n")
        (directory / name).chmod(0o755)
    return directory


@pytest.fixture(autouse=True)
def builds(monkeypatch, tmp_path):
    """What `prepare` would have built, on a machine that can run real nodes."""
    builds = []
    for variable in (ATTACHER_VARIABLE, GATE_VARIABLE, PROGRAMS_VARIABLE):
        monkeypatch.delenv(variable, raising=False)
    monkeypatch.setattr(kubernetes_release, "RELEASES", tmp_path / "releases")
    monkeypatch.setattr(real_node, "install_packages", lambda: None)
    monkeypatch.setattr(real_node, "unavailable_reason", lambda: None)
    monkeypatch.setattr(prepare.kubernetes_programs, "main", builds.append)
    monkeypatch.setattr(prepare.go_programs, "program", builds.append)
    monkeypatch.setattr(node_images, "debian_only", lambda: builds.append("debian"))
    monkeypatch.setattr(node_images, "main", lambda _, **options: builds.append(options))
    monkeypatch.setattr(node_images, "add", builds.extend)
    return builds


@pytest.fixture
def binaries(monkeypatch, tmp_path):
    """A directory of the user's own binaries, which KUBERNETES names."""
    directory = write_programs(tmp_path / "own", *COMPONENTS)
    monkeypatch.setenv(KUBERNETES_VARIABLE, str(directory))
    return directory


def test_nothing_is_compiled_from_kubernetes(binaries, builds):
    prepare.main([])

    images = {"test_images": False, "release_images": False}
    assert builds == ["debian", sidecar_names(), "grpcurl", images]
    assert "k8s.io/kubernetes " not in SIDECARS.text


def test_programs_take_precedence_and_only_sidecars_come_from_the_pinned_build(
    binaries, monkeypatch, tmp_path
):
    pinned = write_programs(tmp_path / "pinned", "csi-attacher", "hollownode", *COMPONENTS)
    monkeypatch.setattr(programs, "BINARIES", pinned)
    monkeypatch.setenv(PROGRAMS_VARIABLE, str(write_programs(tmp_path / "fork", "kubelet")))

    selected = Programs.from_environment()

    assert not selected.gate
    assert selected.command("kubelet") == [str(tmp_path / "fork/kubelet")]
    assert selected.command("kube-apiserver") == [str(binaries / "kube-apiserver")]
    assert selected.command("csi-attacher") == [str(pinned / "csi-attacher")]
    with pytest.raises(ProgramNotFound, match="the pinned build is not used"):
        selected.command("hollownode")


@pytest.mark.parametrize("value", ["1.34", "latest", "1.34.3 etcd", "/no/such/directory"])
def test_value_that_is_neither_a_version_nor_a_directory_is_rejected(monkeypatch, builds, value):
    monkeypatch.setenv(KUBERNETES_VARIABLE, value)

    with pytest.raises(SystemExit, match=f"KUBERNETES is '{value}'; it must be a full version"):
        prepare.main([])
    assert builds == []


def test_wrapper_script_in_an_image_causes_a_warning(binaries, monkeypatch, tmp_path, capsys):
    monkeypatch.setenv(ATTACHER_VARIABLE, "/bin/true")
    prepare.main(["--empty"])
    assert capsys.readouterr().err == ""

    monkeypatch.setenv(ATTACHER_VARIABLE, str(write_programs(tmp_path, "wrapper") / "wrapper"))
    prepare.main(["--empty"])
    assert "list its flags in csi-attacher.flags" in capsys.readouterr().err


def test_missing_binaries_are_named(binaries, builds):
    (binaries / "etcd").unlink()
    (binaries / "kubelet").chmod(0o644)

    with pytest.raises(SystemExit, match=r"lacks these executables: etcd, kubelet$"):
        prepare.main([])
    assert builds == []


def test_hollow_nodes_and_users_without_root_are_rejected(binaries, builds, monkeypatch):
    with pytest.raises(SystemExit, match=r"needs real nodes.*HOLLOW=1 is set"):
        prepare.main(["--hollow"])
    monkeypatch.setattr(real_node, "unavailable_reason", lambda: "it needs root on Linux")
    with pytest.raises(SystemExit, match=r"needs real nodes.*it needs root"):
        prepare.main([])
    assert builds == []


def test_gate_is_accepted_only_if_the_api_server_has_it(binaries, builds, monkeypatch):
    monkeypatch.setenv(GATE_VARIABLE, "on")
    with pytest.raises(SystemExit, match=r"Kubernetes v1\.34\.3 has no feature gate"):
        prepare.main([])
    assert builds == []

    write_programs(binaries, "kube-apiserver", script="echo CSIControllerGetNodeInfo=true")
    prepare.main([])
    assert builds


def test_micromamba_runs_until_an_installation_succeeds(monkeypatch, tmp_path):
    release = Release.parse("v1.34.3")
    monkeypatch.setenv("PATH", str(tmp_path))
    with pytest.raises(SystemExit, match=r"micromamba, which installs .* is not on PATH"):
        release.install()

    write_programs(tmp_path, "micromamba", script="exit 1")
    with pytest.raises(SystemExit, match="micromamba could not install that version"):
        release.install()

    script = f'/bin/mkdir -p {release.directory}; echo "$@" >>{tmp_path}/calls'
    write_programs(tmp_path, "micromamba", script=script)
    release.install()
    release.install()
    (call,) = (tmp_path / "calls").read_text().splitlines()
    assert call.endswith("kubernetes-server==1.34.3 kubernetes-client==1.34.3 etcd")


def test_empty_cluster_rejects_hollow_nodes_and_a_scenario(monkeypatch, capsys, builds):
    monkeypatch.delenv(KUBERNETES_VARIABLE, raising=False)
    monkeypatch.setattr(local_cluster, "handle_termination_signals", lambda: None)

    with pytest.raises(SystemExit, match="EMPTY=1 needs real nodes"):
        prepare.main(["--empty", "--hollow"])
    with pytest.raises(SystemExit):
        local_cluster.main(["--empty", "three-zones"])

    assert builds == []
    assert "cannot be combined with SCENARIO" in capsys.readouterr().err


def test_hollow_cluster_needs_no_image_kubelet_or_storage_suite(monkeypatch, builds):
    monkeypatch.delenv(KUBERNETES_VARIABLE, raising=False)

    prepare.main(["--hollow"])

    pinned, tool = builds
    assert tool == "grpcurl"
    assert {"hollownode", "kubelet", "storage.test"} & set(pinned) == {"hollownode"}


def test_missing_root_and_a_wrong_scenario_are_reported_before_the_build(
    monkeypatch, capsys, builds
):
    monkeypatch.delenv(KUBERNETES_VARIABLE, raising=False)
    monkeypatch.setattr(local_cluster, "handle_termination_signals", lambda: None)
    monkeypatch.setattr(real_node, "unavailable_reason", lambda: "it needs root on Linux")

    with pytest.raises(SystemExit):
        storage_suite.main([])
    assert "it needs root on Linux" in capsys.readouterr().err
    assert local_cluster.main(["--build", "no-such-scenario"]) == 1
    assert builds == []
