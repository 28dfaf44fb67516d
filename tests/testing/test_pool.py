"""A reused server keeps the behavior that programs for earlier releases rely on."""

from contextlib import closing

import pytest

from mockdriver.client import ControlError, StrictModeError
from mockdriver.testing.options import DEFAULT_SCENARIO, scenario_source
from mockdriver.testing.pool import Pool

pytestmark = pytest.mark.slow

DEFAULT = scenario_source(DEFAULT_SCENARIO)


@pytest.fixture(scope="module")
def pool():
    with closing(Pool()) as pool:
        yield pool


@pytest.mark.usefixtures("forked_drivers")
def test_mark_of_an_earlier_test_selects_the_calls_of_this_one(pool):
    driver = pool.lend(DEFAULT, {})
    start = driver.mark()
    driver.csi.identity.Probe()
    end = driver.mark()
    pool.give_back(driver)

    driver = pool.lend(DEFAULT, {"strict": True})
    driver.csi.node.NodeGetInfo()

    assert [call.sequence for call in driver.calls(after=end)] == [1]
    driver.calls(after=driver.mark()).expect(never=True)
    with pytest.raises(StrictModeError, match="from an earlier test"):
        driver.calls("Probe", after=start).expect(never=True)
    pool.give_back(driver)


def test_invalid_scenario_is_an_error_of_load_scenario(pool):
    pool.give_back(pool.lend(DEFAULT, {}))
    with pytest.raises(ControlError) as raised:
        pool.lend(scenario_source({"scenario": "s", "clouds": {}}), {})
    assert (raised.value.rpc, raised.value.error) == ("LoadScenario", "ScenarioRefused")
