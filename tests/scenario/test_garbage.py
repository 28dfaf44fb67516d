import gc
import weakref

import pytest

from mockdriver.scenario.garbage import collector_paused
from mockdriver.scenario.loader import loads
from mockdriver.validation.errors import ScenarioErrors


def test_collector_resumes_after_a_failed_load():
    with pytest.raises(ScenarioErrors):
        loads("scenario: []")

    assert gc.isenabled()


def test_large_load_frees_the_cloud_that_it_replaces():
    loaded = loads("scenario: s")
    replaced = weakref.ref(loaded.start.store)
    gc.collect()  # moves the cloud to the oldest generation

    with collector_paused():
        loaded = loads("scenario: s\ncloud: {instances: {count: 3000, attached: 10}}")

    assert replaced() is None


def test_load_does_not_enable_a_disabled_collector():
    with collector_paused():
        loads("scenario: s")

        assert not gc.isenabled()
    assert gc.isenabled()
