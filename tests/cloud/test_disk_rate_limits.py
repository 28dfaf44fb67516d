"""Rate limits that have a token bucket for each disk."""

from itertools import count

import pytest

from mockdriver.cloud import CallContext
from mockdriver.cloud.errors import Throttled
from mockdriver.scenario.loader import loads
from mockdriver.state.persistence import StatePersister
from tests.control.small_server import SmallServer

SCENARIO = """
scenario: s
cloud:
  disks: [{id: a}, {id: b}]
  api: {create_snapshot: {burst: 1, per_second: 0, per_disk: true}}
"""
NUMBERS = count()


def is_allowed(server, *disks):
    ids = [f"s-{next(NUMBERS)}" for _ in disks]
    try:
        server.cloud.api.create_snapshots(list(disks), CallContext(server.runtime), ids=ids)
    except Throttled:
        return False
    return True


def assert_one_call_for_each_disk(server):
    assert [is_allowed(server, disk) for disk in "aabb"] == [True, False, True, False]


def test_the_limit_survives_an_export_and_a_reset():
    server = SmallServer(SCENARIO)
    assert_one_call_for_each_disk(server)
    assert_one_call_for_each_disk(SmallServer(server.call("State.ExportScenario").yaml))
    server.call("State.Reset")
    assert_one_call_for_each_disk(server)


def test_the_limit_survives_a_state_file(tmp_path):
    for text in (SCENARIO, "scenario: other"):
        server = SmallServer(text)
        persister = StatePersister(tmp_path / "state", server.server.state)
        persister.open()
        persister.start()
        assert_one_call_for_each_disk(server)
        persister.close()


def test_a_state_snapshot_keeps_the_tokens_of_each_disk():
    server = SmallServer(SCENARIO)
    assert is_allowed(server, "a")
    server.call("State.SaveSnapshot", name="saved")
    for _ in range(2):
        server.call("State.RestoreSnapshot", name="saved")
        assert [is_allowed(server, disk) for disk in "ab"] == [False, True]


def test_setting_the_limit_refills_each_bucket_and_keeps_the_counters():
    server, quota = SmallServer(SCENARIO), {"burst": 1, "per_second": 0, "per_disk": True}
    assert_one_call_for_each_disk(server)
    api = server.call("Cloud.SetQuota", api="create_snapshot", quota=quota)
    assert (api.calls, api.throttled) == (4, 2)
    assert_one_call_for_each_disk(server)


def test_a_removed_limit_is_neither_enforced_nor_exported():
    server = SmallServer(SCENARIO)
    server.call("Cloud.SetQuota", api="create_snapshot", quota={})
    assert all(is_allowed(server, disk) for disk in "aa")
    assert "create_snapshot" not in server.call("State.ExportScenario").yaml


def test_a_throttled_group_snapshot_takes_no_token():
    server = SmallServer(SCENARIO)
    assert is_allowed(server, "b")
    assert not is_allowed(server, "a", "b")
    assert is_allowed(server, "a")


def test_only_the_buckets_of_deleted_disks_are_dropped():
    server = SmallServer(SCENARIO)
    assert is_allowed(server, "a")
    for _ in range(30):
        server.call("Cloud.AddDisk", id="c")
        assert is_allowed(server, "c")
        server.call("Cloud.RemoveDisk", id="c")
    assert sum(len(meter.buckets) for meter in server.cloud.snapshot().apis) <= 7
    assert not is_allowed(server, "a")


@pytest.mark.parametrize(
    ("api", "key", "value", "warning"),
    [
        ("create_snapshot", "per_instance", True, "has no effect on create_snapshot"),
        ("create_disk", "per_disk", True, "has no effect on create_disk"),
        ("attach", "max_ids", 5, "has no effect on attach"),
        ("attach", "per_disk", True, "has no effect without burst"),
    ],
)
def test_a_setting_without_effect_gets_a_warning(api, key, value, warning):
    (found,) = loads(f"{{scenario: s, cloud: {{api: {{{api}: {{{key}: {value}}}}}}}}}").warnings
    assert found.path == f"cloud.api.{api}.{key}"
    assert warning in found.text
    (text,) = SmallServer().call("Cloud.SetQuota", api=api, quota={key: value}).warnings
    assert text.startswith(f"quota.{key}: {warning}")
