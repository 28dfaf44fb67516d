"""Compare instruction counts with another checkout: `python -m benchmarks.instructions DIR`.

Valgrind counts the instructions of the whole server, so a busy machine hardly affects the result.
`startup` is a start, one lookup and an exit. The other workloads are shown without that part.
"""

from __future__ import annotations

import argparse
import shutil
import tempfile
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

from benchmarks.call_rate import load
from benchmarks.processes import running

_NODES = 10
_INSTANCES = {"count": _NODES, "id": "i-{n}", "type": "t", "boot_disk": "boot-{n}", "published": 9}
_CLOUD = {"instance_types": {"t": {"slots": 25}}, "instances": [_INSTANCES]}
_OPERATIONS = {"lookups": 1_000, "cycle": 150}


def count(checkout: Path | None) -> dict[str, int]:
    """Return the instructions of the startup, and those of one operation of each workload."""
    with tempfile.TemporaryDirectory() as directory:
        output = Path(directory, "counts")
        env = ["env", "-u", "PYTHONDONTWRITEBYTECODE", f"PYTHONPYCACHEPREFIX={directory}"]
        env += ["PYTHONHASHSEED=0"]
        valgrind = [
            "valgrind",
            "--tool=cachegrind",
            "--cache-sim=no",
            f"--cachegrind-out-file={output}",
        ]

        def serve(wrapper: list[str], workload: str, operations: int) -> None:
            with running(scenario={"cloud": _CLOUD}, checkout=checkout, wrapper=wrapper) as server:
                result = load(server, workload, operations, callers=1, nodes=_NODES)
            if result.failed:
                raise SystemExit(f"{workload}: {result.failed} RPCs failed: {result.last_error}")

        def total(workload: str, operations: int) -> int:
            serve([*env, *valgrind], workload, operations)
            return int(output.read_text("utf-8").rpartition("summary:")[2])

        serve(env, "cycle", 1)  # Compiles the bytecode, which one checkout may lack.
        counts = {"startup": total("lookups", 1)}
        for workload, operations in _OPERATIONS.items():
            counts[workload] = (total(workload, operations) - counts["startup"]) // operations
        return counts


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("baseline", type=Path, metavar="DIR", help="a checkout with its own .venv")
    baseline = parser.parse_args().baseline
    if not shutil.which("valgrind"):
        parser.error("valgrind is not on PATH (Debian: apt-get install valgrind)")
    with ThreadPoolExecutor() as pool:
        ours, theirs = pool.map(count, [None, baseline])
    print(f"{'':10}{'this':>16}{'baseline':>16}{'ratio':>8}")
    for name, instructions in ours.items():
        print(f"{name:10}{instructions:16,}{theirs[name]:16,}{instructions / theirs[name]:8.3f}")


if __name__ == "__main__":
    main()
