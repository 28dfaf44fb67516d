"""A timeline warns if it may lack events, and an empty one is false."""

import pytest

from mockdriver.client import CallsNotAsExpected, ControlClient
from mockdriver.testing import StrictModeError, start
from tests.assertions.outcomes import assert_outcomes

pytestmark = pytest.mark.usefixtures("forked_drivers")


@pytest.fixture
def driver():
    with start(strict=True, serve_options=["--journal-size", "2"]) as driver:
        yield driver


def unpublish(driver):
    driver.csi.controller.ControllerUnpublishVolume(volume_id="vol-manual", node_id="i-worker-1")


def test_timeline_is_true_only_if_it_has_events(driver):
    assert not driver.timeline("vol-manual")
    unpublish(driver)
    assert driver.timeline("vol-manual")


@pytest.mark.parametrize("loss", ["dropped", "cleared"])
def test_timeline_that_lost_a_call_warns(driver, loss):
    mark = driver.mark()
    unpublish(driver)
    if loss == "cleared":
        driver.reset("journal")
    for _ in range(2):
        driver.csi.identity.Probe()

    with pytest.raises(StrictModeError, match=loss):
        driver.timeline("vol-manual", after=mark)
    with (
        ControlClient(driver.endpoint, strict=False) as client,
        pytest.raises(CallsNotAsExpected, match=loss),
    ):
        assert not client.timeline("vol-manual", after=mark)
    assert_outcomes(
        driver.endpoint,
        {
            f"timeline vol-manual after={mark}": "warns",
            f"timeline i-worker-1 after={mark} -o json": "warns",
            f"call GetTimeline vol-manual after={mark}": "warns",
            f"timeline vol-manual after={driver.mark()}": "passes",
        },
    )


def test_timeline_warns_if_the_default_limit_omits_events(driver):
    for _ in range(1001):
        driver.clock.advance(1)

    with pytest.raises(StrictModeError, match="omits the oldest of 1001 events"):
        driver.timeline()
    assert len(driver.timeline(limit=5).events) == 5
    assert_outcomes(driver.endpoint, {"timeline": "warns", "timeline limit=5": "passes"})


def test_timeline_of_a_blank_or_unknown_name_warns(driver):
    commands = ["timeline ''", "timeline vol-manual node_id=", "timeline vol-manaul"]

    assert_outcomes(driver.endpoint, dict.fromkeys(commands, "warns"))
