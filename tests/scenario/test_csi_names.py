"""Driver names, topology keys and zones that the CSI spec forbids are accepted with a notice."""

from __future__ import annotations

import pytest

from mockdriver.scenario import shipped
from mockdriver.scenario.driver_model import plugin_name_problems
from mockdriver.scenario.loader import load, loads

KUBERNETES_KEYS = "{zone: topology.kubernetes.io/zone, region: topology.kubernetes.io/region}"


def notices(text: str) -> list[str]:
    """Return the path and first clause of each notice about a scenario."""
    found = loads(f"scenario: x\n{text}\n").notices
    return [f"{item.path}: {str(item.text).split(';')[0]}" for item in found]


@pytest.mark.parametrize("name", shipped.names())
def test_names_of_shipped_scenarios_are_valid(name: str) -> None:
    assert load(name).warnings == ()


@pytest.mark.parametrize(
    "text",
    [
        f"driver: {{topology_keys: {KUBERNETES_KEYS}}}",
        "driver: {topology_keys: {zone: zone}}",
        f"driver: {{name: {'n' * 63}, topology_keys: {{zone: {'p' * 63}/{'N' * 63}}}}}",
        f"cloud: {{zones: [A_b.c-1, {'z' * 63}]}}",
        # Without a topology key for the region, the driver never reports the name "a b".
        "driver: {topology_keys: {zone: zone}}\ncloud: {region: a b, default_zone: a}",
    ],
)
def test_valid_names_cause_no_notice(text: str) -> None:
    assert notices(text) == []


@pytest.mark.parametrize("zone", ["a b", "-a", "a.", "é", "z" * 64])
def test_invalid_zone_name_gets_one_notice(zone: str) -> None:
    text = f"cloud:\n  instances: [{{zone: {zone}}}, {{zone: {zone}}}]\n  disks: [{{id: v}}]"
    assert notices(text) == [f'cloud: "{zone}" is not a valid topology value']


@pytest.mark.parametrize(
    "key", ["a b/zone", "Example.com/zone", "a..b/zone", "a/b/zone", "/zone", "a/", f"{'p' * 64}/z"]
)
def test_invalid_topology_key_gets_a_notice(key: str) -> None:
    assert notices(f'driver: {{topology_keys: {{zone: "{key}"}}}}') == [
        f'driver.topology_keys.zone: "{key}" is not a valid topology key'
    ]


def test_invalid_health_reason_gets_a_notice():
    text = "cloud: {disks: [{id: v, health: {a-b: DEGRADED, Slow: DEGRADED}}]}"
    assert notices(text) == ['cloud: "a-b" is not a valid health reason']


def test_driver_name_is_checked_as_domain_and_topology_key_prefix() -> None:
    assert notices("driver: {name: my_driver}") == [
        'driver.name: "my_driver" is not a domain name',
        'driver.name: "topology.my_driver/zone" is not a valid topology key',
    ]
    assert notices("driver: {name: My.Driver}") == [
        'driver.name: "topology.My.Driver/zone" is not a valid topology key',
    ]
    keys = loads(f"scenario: x\ndriver: {{topology_keys: {KUBERNETES_KEYS}}}").driver.topology_keys
    assert list(plugin_name_problems("My.Driver", keys)) == []
