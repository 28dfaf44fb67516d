import json

import pytest

from mockdriver.scenario import cloud_data
from mockdriver.scenario.document import limits
from mockdriver.scenario.loader import loads
from mockdriver.testing import start
from mockdriver.validation.errors import InvalidInput


def scenario(disks, tag):
    items = [{"id": f"d-{n}", "tags": {"note": tag}} for n in range(disks)]
    return json.dumps({"scenario": "large", "cloud": {"instances": [{}], "disks": items}})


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
