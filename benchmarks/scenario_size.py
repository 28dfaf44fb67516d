"""Measure how loading and exporting scale: `python -m benchmarks.scenario_size [INSTANCES...]`.

The scenario lists every instance and its ten tagged disks. Each operation runs in a new process,
through the CLI or the control API. The times of `check` and `serve` include starting the program.
"""

from __future__ import annotations

import argparse
import os
import subprocess
import tempfile
from collections.abc import Callable, Iterator, Mapping
from contextlib import contextmanager
from pathlib import Path
from typing import NamedTuple

import grpc

from benchmarks.processes import Server, python_of, running
from mockdriver.control.v1.state_pb2 import ExportScenarioRequest, LoadScenarioRequest
from mockdriver.control.v1.state_pb2_grpc import StateStub
from mockdriver.scenario.document.writer import format_yaml

DISKS_PER_INSTANCE = 10


class Cost(NamedTuple):
    cpu_seconds: float
    peak_mib: float

    def __str__(self) -> str:
        return f"{self.cpu_seconds:5.1f} CPU s, {self.peak_mib:4.0f} MiB"


def scenario(instances: int) -> str:
    nodes, disks = [], []
    for number in range(instances):
        ids = [f"vol-{number:08x}{disk:09x}" for disk in range(DISKS_PER_INSTANCE)]
        nodes.append({"id": f"i-{number:017x}", "zone": f"zone-{number % 3}", "published": ids})
        disks += [{"id": id, "size_gib": 20, "tags": {"pvc": f"claim-{id}"}} for id in ids]
    return format_yaml({"scenario": "large", "cloud": {"instances": nodes, "disks": disks}})


def check(file: Path, checkout: Path | None) -> Cost:
    command = [python_of(checkout), "-m", "mockdriver", "check", str(file)]
    with subprocess.Popen(command, cwd=file.parent, stdout=subprocess.DEVNULL) as process:
        _, status, usage = os.wait4(process.pid, 0)
    assert status == 0, command
    return Cost(usage.ru_utime + usage.ru_stime, usage.ru_maxrss / 1024)


def serve(file: Path, checkout: Path | None) -> Cost:
    with running("--scenario", str(file), checkout=checkout) as server:
        return Cost(server.cpu_seconds(), server.peak_mib())


def load(file: Path, checkout: Path | None) -> Cost:
    with running(checkout=checkout) as server, _state_service(server) as state:
        before = server.cpu_seconds()
        state.LoadScenario(LoadScenarioRequest(yaml=file.read_text("utf-8")))
        return Cost(server.cpu_seconds() - before, server.peak_mib())


def export(file: Path, checkout: Path | None) -> Cost:
    with (
        running("--scenario", str(file), checkout=checkout) as server,
        _state_service(server) as state,
    ):
        before = server.cpu_seconds()
        text = state.ExportScenario(ExportScenarioRequest()).yaml
        cost = Cost(server.cpu_seconds() - before, server.peak_mib())
    assert text.count("vol-") == file.read_text("utf-8").count("vol-")
    return cost


@contextmanager
def _state_service(server: Server) -> Iterator[StateStub]:
    options = [("grpc.max_receive_message_length", -1)]
    with grpc.insecure_channel(f"unix://{server.socket}", options) as channel:
        grpc.channel_ready_future(channel).result(timeout=60)
        yield StateStub(channel)


OPERATIONS: Mapping[str, Callable[[Path, Path | None], Cost]] = {
    "check": check,
    "serve --scenario": serve,
    "LoadScenario": load,
    "ExportScenario": export,
}


def measure(instances: int, baseline: Path | None) -> Iterator[str]:
    with tempfile.TemporaryDirectory() as directory:
        file = Path(directory, "large.yaml")
        file.write_text(scenario(instances), "utf-8")
        disks, mib = instances * DISKS_PER_INSTANCE, file.stat().st_size / 2**20
        yield f"{instances} instances, {disks} disks, {mib:.1f} MiB"
        for name, operation in OPERATIONS.items():
            cost = operation(file, None)
            line = f"  {name:17}{cost}"
            if baseline is not None:
                other = operation(file, baseline)
                line += (
                    f"; baseline {other}; {other.cpu_seconds / cost.cpu_seconds:.1f} times as "
                    f"fast, {cost.peak_mib / other.peak_mib:.2f} of the memory"
                )
            yield line


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("instances", nargs="*", type=int, default=[1250, 2500, 5000])
    parser.add_argument(
        "--baseline", type=Path, metavar="DIR", help="also measure a checkout with its own .venv"
    )
    arguments = parser.parse_args()
    for instances in arguments.instances:
        for line in measure(instances, arguments.baseline):
            print(line, flush=True)


if __name__ == "__main__":
    main()
