"""A real instance type has the real driver's limit, or the scenario gets a notice."""

import pytest

from mockdriver.scenario.loader import loads
from tests.control.small_server import SmallServer


def scenario(provider, types=""):
    return f"{{scenario: s, cloud: {{provider: {provider}, instance_types: {{{types}}}}}}}"


@pytest.mark.parametrize(
    ("name", "slots"),
    [("Standard_E8-4s_v5", 32), ("Standard_E8-4ds_v5", 32), ("Standard_E8-2s_v5", 16)],
)
def test_azure_sizes_that_differ_from_their_family(name, slots):
    assert SmallServer(scenario("azure")).call("Cloud.GetInstanceType", name=name).slots == slots


@pytest.mark.parametrize(
    ("provider", "name"),
    [("aws", "m5.xlarge"), ("aws", "m7i.xlarge"), ("aws", "m5d.xlarge"), ("gcp", "n4-highmem-2")],
)
def test_the_warning_about_a_lost_limit_shows_the_keys_that_restore_it(provider, name):
    (warning,) = loads(scenario(provider, f"{name}: {{topology: {{pool: a}}}}")).warnings
    keys = warning.text.split("`")[1]

    repaired = SmallServer(scenario(provider, f"{name}: {{{keys}}}"))
    assert repaired.loaded.warnings == ()
    real = SmallServer(scenario(provider)).call("Cloud.GetInstanceType", name=name)
    assert repaired.call("Cloud.GetInstanceType", name=name) == real


@pytest.mark.parametrize("entry", ["m5.large: {}", "m5.xlarge: {slots: null}", "own: {}"])
def test_other_entries_get_no_warning(entry):
    assert loads(scenario("aws", entry)).warnings == ()


def test_the_control_api_returns_a_warning_about_a_lost_limit():
    server = SmallServer(scenario("aws"))
    added = server.call("Cloud.AddInstanceType", instance_type={"name": "m5.xlarge"})
    assert "add `slots: 28`" in added.warnings[0]
