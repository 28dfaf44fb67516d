"""The `ctl` commands that use up and free an instance's slots."""

import json

import pytest
from click.testing import CliRunner

from mockdriver.cli import main

pytestmark = pytest.mark.slow


@pytest.fixture
def ctl(mockdriver):
    def run(line, exit_code=0):
        result = CliRunner().invoke(main, ["ctl", "--endpoint", mockdriver.endpoint, *line.split()])
        assert result.exit_code == exit_code, result.output
        return result

    return run


def test_add_eni_and_remove_eni_take_an_id_or_a_count(ctl):
    assert "13/25" in ctl("add-eni i-worker-1").stdout
    assert "14/25" in ctl("add-eni i-worker-1 eni-5").stdout
    assert "17/25" in ctl("add-eni i-worker-1 3").stdout
    assert " eni-5" not in ctl("remove-eni i-worker-1 eni-5").stdout
    assert "14/25" in ctl("remove-eni i-worker-1 count=2").stdout
    assert json.loads(ctl("remove-eni i-worker-1 -o json").stdout)["slot_users"] == 13


def test_add_eni_says_if_the_interface_uses_no_slot(ctl):
    assert "network_interfaces_share_slots" in ctl("add-eni i-worker-2").stderr
    assert ctl("add-eni i-worker-1").stderr == ""


def test_attach_of_an_eni_creates_a_disk_and_prints_a_hint(ctl, mockdriver):
    assert "ctl add-eni" in ctl("--strict attach i-worker-1 eni-5").stderr
    assert mockdriver.cloud.GetDisk(id="eni-5").instances == ["i-worker-1"]
    assert "ctl remove-eni" in ctl("detach i-worker-1 i-worker-1-eni-2", exit_code=1).stderr
    assert ctl("attach i-worker-1 denim").stderr == ""


def test_fill_uses_each_free_slot_once(ctl):
    ctl("call SetTransitions attach=held")

    assert "13 disks" in ctl("fill i-worker-1").stdout
    assert "6 disks" in ctl("fill i-worker-2").stdout
    ctl("add-eni i-worker-1")
    assert "already full" in ctl("fill i-worker-1").stdout
    assert "8/8" in ctl("instances i-worker-2").stdout
    assert "attaching" not in ctl("instances i-worker-2").stdout
    assert "25 of 25 slots" in ctl("timeline vol-filler-1").stdout


def test_fill_refuses_an_instance_without_a_limit(ctl):
    error = ctl("fill i-unlimited", exit_code=1).stderr
    assert "it has no limit" in error
    assert "give it a type with at most 1000 slots" in error
