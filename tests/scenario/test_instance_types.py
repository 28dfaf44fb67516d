"""A scenario can use AWS, GCP and Azure instance types without defining them.

Each type has the volume limit that the provider's real CSI driver reports.
"""

import pytest

from mockdriver.cloud.errors import AlreadyExists, InstanceTypeNotFound
from mockdriver.validation.errors import ScenarioErrors
from tests.driver.scenario_driver import ScenarioDriver


def limit(driver, node="i-1"):
    return driver.control("GetNodeInfo", node_id=node).max_volumes_per_node


def notices(driver):
    return [str(item) for item in driver.control_server.loaded.notices]


# `expected` is the max_volumes_per_node that NodeGetInfo reports for an instance with a boot disk
# and two network interfaces.
@pytest.mark.parametrize(
    ("provider", "type_", "expected"),
    [
        ("aws", "m5.xlarge", 25),
        ("aws", "m6id.24xlarge", 21),
        ("aws", "c6i.metal", 29),
        ("aws", "t2.micro", 38),
        ("aws", "c7i.4xlarge", 31),
        ("aws", "r8g.metal-48xl", 78),
        ("aws", "u7in-16tb.224xlarge", 127),
        ("gcp", "e2-standard-4", 127),
        ("gcp", "e2-small", 15),
        ("gcp", "c4-highmem-48-lssd", 63),
        ("gcp", "n4-custom-16-32768", 31),
        ("gcp", "a4x-highgpu-1g", 63),
        ("azure", "Standard_D4s_v3", 8),
        ("azure", "standard_d8ds_v6", 24),
        ("azure", "Standard_E16-4as_v5", 32),
        ("azure", "Standard_DS11_v2", 8),
    ],
)
def test_real_types_get_the_real_limit_without_a_notice(provider, type_, expected):
    instance = {"id": "i-1", "type": type_, "network_interfaces": 2}
    driver = ScenarioDriver(provider=provider, instances=instance)
    assert (driver.node_info().max_volumes_per_node, notices(driver)) == (expected, [])


@pytest.mark.parametrize(
    ("provider", "type_", "slots"),
    [("aws", "q9.large", 28), ("gcp", "q9-standard-2", 127), ("azure", "Standard_Q9", 16)],
)
def test_unknown_instance_family_gets_the_default_limit_and_a_notice(provider, type_, slots):
    hint = f"instance_types: {{{type_}: {{slots: {slots}}}}}"
    for cloud in (
        {"instances": {"count": 3, "type": type_}},
        {"instance_template": {"type": type_}},
    ):
        (notice,) = notices(ScenarioDriver(provider=provider, **cloud))
        assert hint in notice
    instance = ScenarioDriver(provider=provider).control("AddInstance", id="i-1", type=type_)
    assert instance.slots == slots
    assert hint in instance.notices[0]


def test_unknown_alibaba_instance_type_error_shows_how_to_define_the_type():
    hint = "instance_types: {ecs.c7.large: {slots: <limit>}}"
    with pytest.raises(ScenarioErrors, match=hint):
        ScenarioDriver(provider="alibaba", instances={"type": "ecs.c7.large"})
    with pytest.raises(InstanceTypeNotFound, match=hint):
        ScenarioDriver(provider="alibaba").control("AddInstance", id="i-1", type="ecs.c7.large")


def test_types_resolve_in_templates_and_the_control_api():
    driver = ScenarioDriver(provider="aws", instance_template={"type": "c7i.large"})
    driver.control_server.server.state.join("i-1")
    assert limit(driver) == 32
    driver.control("ChangeInstance", id="i-1", type="c7i.16xlarge")
    assert limit(driver) == 48
    assert driver.control("GetInstanceType", name="c7i.24xlarge").slots == 64
    changed = driver.control("ChangeInstanceType", name="c7i.48xlarge", gpus=1)
    assert (changed.slots, changed.gpus) == (128, 1)
    driver.control("State.Reset")
    assert limit(driver) == 32


def test_failed_control_request_does_not_add_an_instance_type():
    driver = ScenarioDriver(provider="aws", instances={"id": "i-1"})
    with pytest.raises(AlreadyExists):
        driver.control("AddInstance", id="i-1", type="m5.xlarge")
    driver.control("AddInstanceType", instance_type={"name": "m5.xlarge", "slots": 5})
    assert driver.control("GetInstanceType", name="m5.xlarge").slots == 5


@pytest.mark.parametrize(
    ("definition", "expected"),
    [({"slots": 28}, 27), ({"slots": None}, 0), ({"topology": {"rack": "a"}}, 0), (None, 26)],
)
def test_user_defined_instance_type_ignores_provider_rules_and_survives_export(
    definition, expected
):
    types = {} if definition is None else {"c5d.large": definition}
    instance = {"id": "i-1", "type": "c5d.large"}
    driver = ScenarioDriver(provider="aws", instance_types=types, instances=instance)
    exported = ScenarioDriver(text=driver.control("State.ExportScenario").yaml)
    assert (limit(driver), limit(exported)) == (expected, expected)


def test_instances_created_with_count_are_spread_over_the_listed_zones():
    driver = ScenarioDriver(instances={"count": 5, "count_from": 4, "zones": ["a", "b", "c"]})
    assert [item.zone for item in driver.control("ListInstances").instances] == list("abcab")
    with pytest.raises(ScenarioErrors, match=r"instances\[0\].zones: unknown zone"):
        ScenarioDriver(zones=["a"], instances=[{"count": 2, "zones": ["a", "b"]}])


def test_add_disk_type_can_redefine_a_provider_disk_type_once():
    driver = ScenarioDriver(provider="gcp")
    assert driver.control("AddDiskType", name="pd-extreme", replicas=2).replicas == 2
    with pytest.raises(AlreadyExists):
        driver.control("AddDiskType", name="pd-extreme")


@pytest.mark.parametrize(("rpc", "id"), [("AddInstance", "new"), ("ChangeInstance", "i-1")])
def test_misspelled_instance_type_in_a_control_request_gets_a_suggestion(rpc, id):
    driver = ScenarioDriver(provider="aws", instances=[{"id": "i-1", "type": "m5.xlarge"}])
    with pytest.raises(InstanceTypeNotFound, match=r'did you mean "m5\.xlarge"'):
        driver.control(rpc, id=id, type="m5.xlrge")


def test_change_instance_accepts_the_current_type_even_after_its_removal():
    driver = ScenarioDriver(instance_types={"old": {}}, instances=[{"id": "i-1", "type": "old"}])
    driver.control("RemoveInstanceType", name="old", force=True)
    assert driver.control("ChangeInstance", id="i-1", type="old").type == "old"
