import json

import pytest

from mockdriver.scenario import cloud_data
from mockdriver.scenario.document import limits
from mockdriver.scenario.loader import loads
from mockdriver.testing import start
from mockdriver.validation.errors import InvalidInput
from tests.control.live_server import run_live_server


def scenario(disks, tag):
    items = [{"id": f"d-{n}", "tags": {"note": tag}} for n in range(disks)]
    return json.dumps({"scenario": "large", "cloud": {"instances": [{}], "disks": items}})


@pytest.mark.extended
@pytest.mark.slow
def test_an_export_larger_than_a_default_grpc_message_is_complete():
    with start(scenario(4_000, "x" * 1_200)) as driver:
        exported = driver.control.state.ExportScenario().yaml
    assert len(exported) > 4 * 2**20
    assert len(loads(exported).start.store.disks) == 4_000


def test_an_oversized_cloud_is_rejected_before_it_is_serialized(monkeypatch):
    snapshot = loads(scenario(10, "x")).start
    monkeypatch.setattr(limits, "MAX_VALUES", 19)
    with pytest.raises(InvalidInput, match="limit of 19 keys"):
        cloud_data.cloud_data(snapshot, [])


def export_error(tmp_path, monkeypatch, limit, value, **sections):
    """Return the error of exporting a scenario after one of the document limits is lowered."""
    with run_live_server(tmp_path) as server:
        server.call("State.LoadScenario", yaml=json.dumps({"scenario": "s", **sections}))
        monkeypatch.setattr(limits, limit, value)
        code, message, _ = server.call_error("State.ExportScenario")
    assert code == "FAILED_PRECONDITION"
    return message


def test_export_fails_if_its_encoded_text_exceeds_the_size_limit(tmp_path, monkeypatch):
    cloud = {"disks": [{"id": "d", "tags": {"note": "é" * 5_000}}]}

    error = export_error(tmp_path, monkeypatch, "MAX_BYTES", 9_000, cloud=cloud)

    assert "the document exceeds the limit" in error


def test_export_fails_if_a_fault_is_nested_too_deeply(tmp_path, monkeypatch):
    faults = [{"rpc": "GetPluginInfo", "reply": {"manifest": {"a": "b"}}}]

    error = export_error(tmp_path, monkeypatch, "MAX_DEPTH", 4, faults=faults)

    assert "faults[0].reply.manifest.a: the document exceeds the limit of 4 nesting" in error
