"""`serve` says when an option or a variable does not mean what it seems to."""

import pytest
from click.testing import CliRunner

from mockdriver.cli import main
from mockdriver.cli.serve import _misspelled_variables
from mockdriver.testing import start
from tests.waiting import wait_until


def test_nodes_all_serves_every_node_and_a_new_id_gets_a_notice(serve, tmp_path):
    server = serve("--node-socket-dir", str(tmp_path), "--nodes=all", "--nodes=i-wroker-1")

    index = (tmp_path / "index.json").read_text()
    assert '"i-worker-2"' in index
    assert '"all"' not in index
    wait_until(lambda: 'does not list "i-wroker-1"' in server.log(), "the notice")


@pytest.mark.usefixtures("forked_drivers")
def test_count_of_nodes_is_refused():
    with pytest.raises(Exception, match="no instance '3'; expected an ID, a pattern or all"):
        start("empty-nodes", nodes="3").stop()


def test_option_without_its_command_names_serve():
    result = CliRunner().invoke(main, ["--scenario=full-node"])

    assert "--scenario is an option of serve" in result.output


def test_only_a_misspelled_variable_gets_a_notice(monkeypatch):
    for name in ("SENARIO", "SEED", "NODE_ENDPOINT", "CONTROLLER_ENDPOINT", "CONTROLLER_PORT"):
        monkeypatch.setenv(f"MOCKDRIVER_{name}", "1")

    assert list(_misspelled_variables()) == [
        '"MOCKDRIVER_SENARIO" is not used, did you mean MOCKDRIVER_SCENARIO?'
    ]
