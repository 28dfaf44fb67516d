"""`ctl` does not accept a comparison silently where it cannot work."""

import pytest

from mockdriver.client.encoding import watch_warnings
from mockdriver.control.v1 import journal_pb2
from tests.cli.ctl.runner import ctl
from tests.driver.scenario_driver import ScenarioDriver


@pytest.mark.parametrize("argument", ["request.parameters.iops>3000", "code!=OK", "at_least>=2"])
def test_operator_outside_a_value_is_refused_with_the_operators(fake, argument):
    result = ctl("expect", "CreateVolume", argument, at=fake)

    assert (result.exit_code, fake.requests) == (2, [])
    assert "<, <=, > or >=" in result.stderr


def test_strict_follow_does_not_stream_with_a_filter_that_cannot_match(fake):
    fake.responses["CountCalls"] = journal_pb2.CountCallsResponse(warnings=["cannot match"])

    result = ctl("--strict", "calls", "--follow", at=fake)

    assert (result.exit_code, result.stderr.count("warning: cannot match")) == (1, 1)
    assert [rpc for rpc, _ in fake.requests] == ["CountCalls"]


def test_stream_may_wait_for_names_that_do_not_exist_yet():
    request = {"name": "later", "parameters.iops": ">3000"}
    conditions = {"fault": "later", "note": "later", "request": request}
    count = ScenarioDriver().control("Journal.CountCalls", filter=conditions)

    [warning] = watch_warnings(count)

    assert len(count.warnings) == 4
    assert "matched literally" in warning
