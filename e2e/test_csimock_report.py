"""How `make csimock` counts specs. This test needs no cluster."""

from e2e.csimock.specs import report
from e2e.ginkgo import Result


def test_only_specs_that_deployed_the_container_count_for_mockdriver():
    container, relay = "deploying csi mock driver", "deploying csi mock proxy"
    steps = [[container], [relay], [relay], [container, relay], [], []]

    text = report([Result("spec", "passed", 1, "", steps=each) for each in steps])

    assert "with mockdriver:\n1 passed" in text
    assert "through the relay:\n3 passed" in text
    assert "with no driver:\n2 passed" in text
