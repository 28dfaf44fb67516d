"""Throughput, latency and memory under load from the Go client in tools/go/csi-load."""

from __future__ import annotations

import json
import subprocess
from collections.abc import Mapping
from contextlib import AbstractContextManager, ExitStack
from pathlib import Path
from statistics import median
from typing import NamedTuple

from benchmarks.processes import FLEET, NODES, Server, running
from mockdriver.client import ControlClient
from tools.go_programs import program

CALLERS = 16
ROUNDS = 15
LARGE_BURST = 50_000
OPERATIONS = {"lookups": NODES, "cycle": 1_000}


class Result(NamedTuple):
    rpcs: int
    failed: int
    last_error: str
    seconds: float
    p99_seconds: float
    cpu_seconds: float


def lookups(baseline: Path | None) -> None:
    """ControllerGetNodeInfo for 5,000 distinct nodes, with and without --state."""
    _against_others("lookups", baseline)


def cycle(baseline: Path | None) -> None:
    """Create, publish, unpublish and delete, with and without --state."""
    _against_others("cycle", baseline)


def faults() -> None:
    """Lookups with 1,000 ControllerGetNodeInfo faults that all target other nodes."""
    servers = {"no faults": running(scenario={"cloud": FLEET})}
    for name, node_id in ("exact faults", "other-{}"), ("wildcard faults", "other-{}-*"):
        unmatched = [
            {"rpc": "ControllerGetNodeInfo", "node_id": node_id.format(n), "code": "INTERNAL"}
            for n in range(1_000)
        ]
        servers[name] = running(scenario={"cloud": FLEET, "faults": unmatched})
    _compare(servers, "lookups", NODES)


def burst() -> None:
    """5,000 simultaneous lookups against a fast, a throttled and a slow cloud; then 50,000."""
    quotas: dict[str, dict[str, object]] = {
        "unlimited": {},
        "20 calls/s": {"burst": 100, "per_second": 20},
        "200 ms delay": {"delay": "200ms"},
    }
    print(f"{'':16}{'seconds':>9}{'failed':>9}{'cloud calls':>13}{'peak MiB':>10}")
    for name, quota in quotas.items():
        cloud = {**FLEET, "api": {"describe_instances": {"max_ids": 1_000, **quota}}}
        with running(scenario={"cloud": cloud}) as server, ControlClient(server.socket) as control:
            control.cloud.GetCloud()  # Waits until the server responds.
            result = load(server, "lookups", NODES, callers=NODES)
            calls = sum(api.calls for api in control.cloud.ListApis().apis)
            print(
                f"{name:16}{result.seconds:9.2f}{result.failed:9}{calls:13}"
                f"{server.peak_mib():10.0f}"
            )
    instances = [{"count": LARGE_BURST, "id": "i-{n}"}]
    with (
        running(scenario={"cloud": {"instances": instances}}) as server,
        ControlClient(server.socket) as control,
    ):
        control.cloud.GetCloud()
        idle_mib = server.peak_mib()
        result = load(server, "lookups", LARGE_BURST, callers=LARGE_BURST, nodes=LARGE_BURST)
        peak_mib = server.peak_mib()
        print(f"{'50,000 lookups':16}{result.seconds:9.2f}{result.failed:9}{'':13}{peak_mib:10.0f}")
        print(f"memory per queued call: {(peak_mib - idle_mib) * 1024 / LARGE_BURST:.0f} KiB")


def _against_others(workload: str, baseline: Path | None) -> None:
    modes = {"in memory": (), "--state": ("--state", "state.db")}
    servers = {"bare": running(bare=True)}
    for mode, options in modes.items():
        servers[mode] = running(*options, scenario={"cloud": FLEET})
        if baseline:
            servers[f"baseline {mode}"] = running(
                *options, scenario={"cloud": FLEET}, checkout=baseline
            )
    rates = _compare(servers, workload, OPERATIONS[workload])
    pairs = [("in memory", "bare"), ("--state", "in memory")]
    pairs += [(mode, f"baseline {mode}") for mode in modes if baseline]
    # The machine's speed drifts, so each ratio compares runs of the same round.
    for name, other in pairs:
        ratios = [ours / theirs for ours, theirs in zip(rates[name], rates[other], strict=True)]
        print(f"{name} / {other}: {median(ratios):.2f}")


def _compare(
    starters: Mapping[str, AbstractContextManager[Server]], workload: str, operations: int
) -> dict[str, list[float]]:
    """Run the workload ROUNDS times on each server, and print the median measurements.

    Returns each server's RPCs per second in each round.
    """
    with ExitStack() as stack:
        servers = {name: stack.enter_context(start) for name, start in starters.items()}
        results: dict[str, list[Result]] = {name: [] for name in servers}
        for _ in range(ROUNDS):
            for name, server in servers.items():
                result = load(server, workload, operations)
                if result.failed:
                    raise SystemExit(f"{name}: {result.failed} RPCs failed: {result.last_error}")
                results[name].append(result)
        rates = {name: [run.rpcs / run.seconds for run in runs] for name, runs in results.items()}
        print(f"{'':20}{'RPCs/s':>9}{'p99 ms':>9}{'CPU µs/RPC':>13}{'peak MiB':>10}")
        for name, runs in results.items():
            p99 = median(run.p99_seconds for run in runs) * 1e3
            cpu = median(run.cpu_seconds / run.rpcs for run in runs) * 1e6
            memory = servers[name].peak_mib()
            print(f"{name:20}{median(rates[name]):9.0f}{p99:9.1f}{cpu:13.0f}{memory:10.0f}")
        return rates


def load(
    server: Server, workload: str, operations: int, callers: int = CALLERS, nodes: int = NODES
) -> Result:
    command = [str(program("csi-load")), f"-workload={workload}", f"-callers={callers}"]
    command += [f"-operations={operations}", f"-nodes={nodes}", str(server.socket)]
    cpu_before = server.cpu_seconds()
    report = json.loads(subprocess.check_output(command))
    return Result(**report, cpu_seconds=server.cpu_seconds() - cpu_before)
