"""The table of common limits in docs/reference/providers.md agrees with the providers."""

import re
from pathlib import Path

from tests.driver.scenario_driver import ScenarioDriver

PAGE = Path(__file__).parents[2] / "docs/reference/providers.md"
ROW = re.compile(r"^\| `(\w+)` \| (`.+`) \| (\d+).* \| (\d+) \|$", re.MULTILINE)


def test_each_row_has_the_slots_and_the_limit_of_its_types():
    rows = ROW.findall(PAGE.read_text(encoding="utf-8"))
    assert rows
    for provider, names, slots, volumes in rows:
        for name in re.findall("`(.+?)`", names):
            driver = ScenarioDriver(provider=provider, instances=[{"id": "i-1", "type": name}])
            info = driver.controller_info("i-1")
            limit = info.max_volumes_per_node - len(info.published_volumes)
            actual = driver.control("GetInstanceType", name=name).slots, limit
            assert actual == (int(slots), int(volumes)), name
