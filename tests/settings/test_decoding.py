"""Values whose right result is to change little or nothing, which table.py cannot show."""

from enum import Enum
from pathlib import Path

import pytest

from mockdriver.cli.serve import serve
from mockdriver.testing.options import chosen_scenario, known_options
from tests.settings.interfaces import INTERFACES, ctl, send, server_with
from tests.settings.probes import limit
from tests.settings.table import SHARED


@pytest.mark.parametrize("interface", INTERFACES)
@pytest.mark.parametrize("rpc", ["AddNetworkInterface", "RemoveNetworkInterface"])
def test_count_of_zero_changes_nothing(interface, rpc):
    server = server_with(SHARED)
    send(server, interface, rpc, {"instance": "a", "count": 0})
    assert limit()(server) == 8


@pytest.mark.parametrize(
    ("rpc", "resource", "key"),
    [
        ("ChangeCloudSettings", {}, "regional_parameters"),
        ("ChangeInstanceType", {"name": "t"}, "disk_types"),
        ("ChangeDiskType", {"name": "ssd"}, "topology"),
        ("ChangeInstance", {"id": "a"}, "topology"),
        ("ChangeDisk", {"id": "v"}, "tags"),
    ],
)
def test_path_in_ctl_sets_only_that_entry(rpc, resource, key):
    server = server_with()
    send(server, ctl, rpc, resource | {f"{key}.ssd": 1})
    [response] = send(server, ctl, rpc, resource | {f"{key}.wide": 2})
    assert sorted(getattr(response, key)) == ["ssd", "wide"]


@pytest.mark.parametrize("interface", INTERFACES)
def test_null_zone_and_zero_duration_select_the_defaults(interface):
    server = server_with({"cloud.read_lag": "1s"})
    [disk] = send(server, interface, "AddDisk", {"id": "new", "zone": None})
    [settings] = send(server, interface, "ChangeCloudSettings", {"read_lag": 0})
    assert (disk.zone, settings.read_lag) == ("z1", "0s")


def test_flags_accept_booleans_and_the_variables_of_aliases(monkeypatch):
    monkeypatch.setenv("MOCKDRIVER_NODE_ID", "n")
    monkeypatch.setenv("MOCKDRIVER_DRIVERNAME", "x.io")
    values = serve.make_context("serve", ["--capability", "ONLINE=false"]).params
    assert (values["node"], values["driver_name"]) == ("n", "x.io")
    assert list(values["switches"].values()) == [False]


def test_fixture_options_are_converted_and_copied():
    switches = {"ONLINE": "off", "OFFLINE": None}
    given = {"capabilities": switches, "dashboard": "no", "nodes": [], "seed": None}
    options = known_options(given | {"serve_options": ("--state", Path("file"))})
    switches["ONLINE"] = True
    assert options == {
        "capabilities": {"ONLINE": False},
        "dashboard": False,
        "serve_options": ["--state", "file"],
    }


@pytest.mark.parametrize(
    ("name", "value"), [("node_mounts", "maybe"), ("capabilities", ["ONLINE"]), ("seed", 1.5)]
)
def test_invalid_fixture_option_is_named(name, value):
    with pytest.raises(TypeError, match=f"invalid option {name}="):
        known_options({name: value})


@pytest.mark.parametrize(
    ("name", "value", "expected"),
    [
        ("strict", "", ""),
        ("strict", [], ""),
        ("dashboard", "", False),
        ("own_control_socket", "separate", True),
        (
            "capabilities",
            {"ONLINE": "", "GET_CAPACITY": 2},
            {"ONLINE": False, "GET_CAPACITY": True},
        ),
        ("serve_options", "", []),
        ("node", Path("I-1"), "I-1"),
        ("node_info_reply", "FULL", "full"),
        ("node_mounts", "None", "none"),
        ("capabilities", {Enum("Name", {"ON": "ONLINE"}).ON: True}, {"ONLINE": True}),
    ],
)
def test_fixture_option_accepts_loosely_typed_values(name, value, expected):
    assert known_options({name: value}) == {name: expected}


def test_scenario_in_serve_options_applies_or_warns():
    options = {"serve_options": ["--scenario=three-zones"], "strict": True}
    assert chosen_scenario(None, options) == "three-zones"
    with pytest.raises(AssertionError, match='"three-zones" is ignored'):
        chosen_scenario("full-node", options)


def test_option_that_serve_options_overrides_warns():
    options = {"serve_options": ["--attach-limit=5", "--grace-seconds=2"], "strict": True}
    assert known_options({**options, "attach_limit": 5, "grace_seconds": 2})["attach_limit"] == 5
    with pytest.raises(AssertionError, match='attach_limit is set more than once, so "3"'):
        known_options({**options, "attach_limit": 3})
