"""`make explore` refuses a command that would test something else, before it starts anything."""

import pytest

from cluster.programs import (
    ATTACHER_VARIABLE,
    GATE_VARIABLE,
    KUBERNETES_VARIABLE,
    PROGRAMS_VARIABLE,
)
from e2e.explore import __main__ as command
from e2e.explore.arguments import parse
from e2e.explore.families.catalog import ERRORS
from e2e.explore.supervisor import user_setup

RESIZER = "--component=csi-resizer"
CLASS = """
kind: StorageClass
metadata: {name: fast}
provisioner: disk.example.com
reclaimPolicy: Retain
parameters: {csi.storage.k8s.io/provisioner-secret-namespace: storage}
"""
FILES = {
    "bin/csi-resizer": "",
    "flags/csi-resizer.flags": "\ufeff# More logs.\r\n#--v=9\r\n\r\n--v=5  # for now\r\n",
    "downloaded/csi-resizer": "",
    "cmd/csi-resizer/main.go": "",
    "deploy/kubernetes/rbac.yaml": "{kind: Role, metadata: {name: a}, rules: [{verbs: [get]}]}",
    "class.yaml": CLASS,
    "twice.yaml": f"{CLASS}---{CLASS}",
    "text.yaml": "hello",
    "joined.yaml": CLASS + CLASS,
    "number.yaml": CLASS.replace("storage}", "storage, iops: 3000}"),
    "zones.yaml": f"{CLASS}allowedTopologies: [{{matchLabelExpressions: [{{key: zone}}]}}]",
}


@pytest.fixture(autouse=True)
def source_tree(tmp_path, monkeypatch):
    for variable in (ATTACHER_VARIABLE, GATE_VARIABLE, KUBERNETES_VARIABLE, PROGRAMS_VARIABLE):
        monkeypatch.setenv(variable, "")
    for name, text in FILES.items():
        (tmp_path / name).parent.mkdir(parents=True, exist_ok=True)
        (tmp_path / name).write_text(text)
    (tmp_path / "bin/csi-resizer").chmod(0o755)
    monkeypatch.chdir(tmp_path)
    monkeypatch.setattr(command, "_run", lambda request: 0)


@pytest.mark.parametrize(
    ("programs", "arguments", "message"),
    [
        ("missing", "", "'missing', which does not exist"),
        ("bin:missing", "", "'missing', which does not exist"),
        ("cmd", "", "'cmd', which supplies no program"),
        ("downloaded", "", "csi-resizer is not executable"),
        ("bin", "provision", "supplies csi-resizer, but this command tests only csi-provisioner"),
        ("bin", "--component=csi-attacher", "tests only csi-attacher"),
        ("flags", RESIZER, "supplies no binary"),
        ("", f"{RESIZER} --source=.", "--source builds nothing"),
        ("", f"{RESIZER} --fail-on-difference", "needs --component and PROGRAMS"),
        ("bin", f"{RESIZER} --source=cmd", "deploy/kubernetes/rbac.yaml"),
        ("bin", f"{RESIZER} --source=missing", "must be an existing directory"),
        ("", f"{RESIZER} clone", "NAME is 'clone'; it must be one of expand"),
        ("", f"{RESIZER} --controller-faults", "has these faults"),
        ("", "-- --kind=timout", "timout"),
        ("", "-- --only CreateVolum:1:lost", "RPC:POSITION:KIND"),
        ("", "-- --rpc=Creat", "Creat"),
        ("", "-- --kind=kill-caller", "needs --actions"),
        ("", "--api-faults -- --only=resizer/watch/pods:1:delayed-watch", "'resizer/watch/pods'"),
        ("", "--classes=missing", "cannot read missing"),
        ("", "--classes=twice.yaml", "has StorageClass, StorageClass"),
        ("", "--classes=text.yaml", "must have a kind"),
        ("", "--classes=joined.yaml", "line 8 repeats the key 'kind'"),
        ("", "--classes=number.yaml", "parameters.iops must be a string, not 3000"),
        ("", "--classes=zones.yaml", "describe your nodes with --scenario"),
        ("", "--scenario=text.yaml", "text.yaml"),
    ],
)
def test_wrong_command_exits_with_2(monkeypatch, capsys, programs, arguments, message):
    monkeypatch.setenv(PROGRAMS_VARIABLE, programs)

    assert command.main(arguments.split()) == 2
    assert message in capsys.readouterr().err


@pytest.mark.parametrize("line", ["v=5", '"--v=5"', "--", "-", "--v 5", "--a=1 --b=2"])
def test_line_that_is_not_one_flag_is_refused(monkeypatch, capsys, tmp_path, line):
    monkeypatch.setenv(PROGRAMS_VARIABLE, "flags")
    (tmp_path / "flags/csi-resizer.flags").write_text(f"--leader-election\n{line}\n")

    assert command.main(["modify"]) == 2
    assert f"csi-resizer.flags:2: {line!r} is not one flag" in capsys.readouterr().err


@pytest.mark.parametrize(
    "data",
    [
        "{a: 4711}",
        "{a: @4711}",
        "{a: *4711}",
        "{a: !4711 }",
        "{a: !!int x4711}",
        "{a:4711}",
        "4711",
    ],
)
def test_error_does_not_show_the_value_of_a_secret(capsys, tmp_path, data):
    secret = f"kind: Secret\nmetadata: {{name: s}}\nstringData: {data}"
    (tmp_path / "class.yaml").write_text(f"{CLASS}---\n{secret}")

    assert command.main(["--classes=class.yaml"]) == 2
    error = capsys.readouterr().err
    assert "class.yaml" in error
    assert "4711" not in error


def test_class_may_select_the_zones_of_the_workloads(tmp_path):
    key = "topology.mock-1.csi.example.com/zone"
    (tmp_path / "zones.yaml").write_text(FILES["zones.yaml"].replace("zone", key))

    assert command.main(["--classes=zones.yaml"]) == 0


def test_directory_with_only_flags_still_applies_them(monkeypatch):
    monkeypatch.setenv(PROGRAMS_VARIABLE, "bin:flags")

    assert parse(["modify"]).programs.command("csi-resizer")[1:] == ["--v=5"]


def test_component_runs_on_a_release_without_kubelets(monkeypatch):
    monkeypatch.setenv(PROGRAMS_VARIABLE, "bin")

    request = parse([RESIZER, "--source=."])

    assert request.programs.release.version == "1.34.3"
    assert request.programs.pinned().own_names() == []
    assert {(each.bare_nodes, each.real_nodes) for each in request.workloads} == {(True, False)}
    assert request.source.rules == {"csi-resizer": [{"verbs": ["get"]}]}
    assert f"modify {RESIZER} --source=. --" in request.options("modify", ERRORS)[1]


def test_release_has_real_nodes_in_place_of_hollow_ones(monkeypatch):
    monkeypatch.setenv(KUBERNETES_VARIABLE, "1.34.3")

    assert [each.real_nodes for each in parse(["provision", "retain"]).workloads] == [True, False]


def test_scenario_replaces_only_ordinary_instances(capsys):
    provision, full = parse(["provision", "full", "--scenario=three-zones"]).workloads

    assert (list(provision.nodes), list(full.nodes)) == (["i-a"], ["i-small"])
    assert "full needs other instances" in capsys.readouterr().out


def test_user_class_gets_the_name_driver_and_namespace_of_the_workload():
    usual = {"kind": "StorageClass", "metadata": {"name": "mock-1"}, "provisioner": "mock"}

    assert user_setup.with_user_fields(usual, user_setup.read_classes("class.yaml")) == usual | {
        "reclaimPolicy": "Retain",
        "parameters": {"csi.storage.k8s.io/provisioner-secret-namespace": "mock-1"},
    }
