"""Measure how loading and exporting scale: `python -m benchmarks.scenario_size [INSTANCES...]`.

The scenario lists every instance and its ten tagged disks. Each size runs in a new process.
"""

from __future__ import annotations

import resource
import sys
import time
from concurrent.futures import ProcessPoolExecutor

from mockdriver.scenario.cloud_data import cloud_data
from mockdriver.scenario.document.writer import format_yaml
from mockdriver.scenario.loader import loads

DISKS_PER_INSTANCE = 10


def scenario(instances: int) -> str:
    nodes, disks = [], []
    for number in range(instances):
        ids = [f"vol-{number:08x}{disk:09x}" for disk in range(DISKS_PER_INSTANCE)]
        nodes.append({"id": f"i-{number:017x}", "zone": f"zone-{number % 3}", "published": ids})
        disks += [{"id": id, "size_gib": 20, "tags": {"pvc": f"claim-{id}"}} for id in ids]
    return format_yaml({"scenario": "large", "cloud": {"instances": nodes, "disks": disks}})


def measure(instances: int) -> str:
    text = scenario(instances)
    started = time.process_time()
    original = loads(text).start
    loaded = time.process_time()
    # The ExportScenario RPC verifies its output by loading it, so the export time includes a load.
    copy = loads(format_yaml({"scenario": "copy", "cloud": cloud_data(original, [])})).start
    exported = time.process_time()
    for table in ("instances", "disks", "attachments"):
        assert list(getattr(copy.store, table)) == list(getattr(original.store, table)), table
    peak_mib = resource.getrusage(resource.RUSAGE_SELF).ru_maxrss / 1024
    return (
        f"{instances} instances, {len(copy.store.disks)} disks, {len(text) / 2**20:.1f} MiB: "
        f"load {loaded - started:.1f} CPU s, export {exported - loaded:.1f} CPU s, "
        f"peak memory {peak_mib:.0f} MiB"
    )


if __name__ == "__main__":
    with ProcessPoolExecutor(1, max_tasks_per_child=1) as pool:
        for line in pool.map(measure, [int(size) for size in sys.argv[1:]] or [1250, 2500, 5000]):
            print(line)
