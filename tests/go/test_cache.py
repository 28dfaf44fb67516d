"""Go's test cache notices a change to a scenario file, although only the server reads it."""

import os
import re
from pathlib import Path

import pytest

from tests.go.go_commands import copy_example, run

pytestmark = [pytest.mark.go, pytest.mark.slow]


@pytest.mark.extended
def test_cached_result_is_discarded_when_the_scenario_changes(tmp_path):
    module = copy_example(tmp_path, Path(__file__).parent / "cached")
    scenario = module / "scenario.yaml"

    def results(node, modified):
        scenario.write_text(f"{{scenario: s, cloud: {{instances: [{{id: {node}}}]}}}}")
        os.utime(scenario, (modified, modified))  # Go caches nothing that read a very new file.
        output = run(module, "go", "test", "-vet=off", "./start", "./main").stdout
        return re.findall(r"(?m)^(ok|FAIL)\s+example\S+\s+(\(cached\))?", output)

    assert results("i-1", 1_000) == [("ok", "")] * 2
    assert results("i-1", 1_000) == [("ok", "(cached)")] * 2
    assert results("i-2", 2_000) == [("FAIL", "")] * 2
