"""The cost of control calls on a large cloud."""

from __future__ import annotations

from collections.abc import Callable, Mapping
from contextlib import ExitStack
from pathlib import Path
from statistics import median

from benchmarks.call_rate import load
from benchmarks.processes import FLEET, NODES, Server, running
from mockdriver.client import ControlClient
from mockdriver.control.v1.journal_pb2 import CallFilter

ROUNDS = 7
RESETS = 45
CYCLES = 1_250
"""With one lookup per node, these fill the journal."""

Clients = Mapping[Server, ControlClient]
Call = Callable[[ControlClient], object]

_LATEST = CallFilter(after=NODES + 4 * CYCLES - 20, code="OK")
_QUERIES: Mapping[str, Call] = {
    "timeline of a volume": lambda api: api.diagnostics.GetTimeline(volume_id="boot-7"),
    "timeline of a node": lambda api: api.diagnostics.GetTimeline(node_id="i-7"),
    "timeline of a typo": lambda api: api.diagnostics.GetTimeline(volume_id="typo"),
    "search for errors": lambda api: api.diagnostics.SearchCalls(only="errors"),
    "search by node": lambda api: api.diagnostics.SearchCalls(node_id="i-777"),
    "search by volume": lambda api: api.diagnostics.SearchCalls(volume_id="00000777"),
    "problems": lambda api: api.diagnostics.ListProblems(),
    "list of volumes": lambda api: api.diagnostics.SearchVolumes(volume_id="boot-7"),
    "attachments of a node": lambda api: api.cloud.ListAttachments(instance="i-7"),
    "page of ten disks": lambda api: api.cloud.ListDisks(page_size=10),
    "mark": lambda api: api.journal.CountCalls(),
    "count after a mark": lambda api: api.journal.CountCalls(filter=_LATEST),
}


def main(baseline: Path | None) -> None:
    """Server CPU time of queries and of `fill` at 5,000 nodes, and memory across resets."""
    with ExitStack() as stack:
        clients = {}
        for checkout in [None, baseline] if baseline else [None]:
            server = stack.enter_context(running(scenario={"cloud": FLEET}, checkout=checkout))
            clients[server] = stack.enter_context(ControlClient(server.socket))
        print(f"{'':34}{'this':>10}" + (f"{'baseline':>10}{'ratio':>8}" if baseline else ""))
        _resets(clients)
        _queries("empty journal", clients)
        for server in clients:
            load(server, "lookups", NODES)
            load(server, "cycle", CYCLES)
        _queries("full journal", clients)
        _fills(clients)


def _resets(clients: Clients) -> None:
    print("peak MiB")
    for count in range(RESETS + 1):
        if count in (0, 2, RESETS):
            _print_row(f"after {count} resets", [[server.peak_mib() for server in clients]])
        for client in clients.values():
            client.state.Reset()


def _queries(title: str, clients: Clients) -> None:
    print(f"CPU ms, {title}")
    for name, query in _QUERIES.items():
        _print_row(name, [_cpu_ms(query, clients) for _ in range(ROUNDS)])


def _fills(clients: Clients) -> None:
    def fill(number: int) -> list[float]:
        return _cpu_ms(lambda api: api.cloud.FillInstance(id=f"i-{number}"), clients)

    print("CPU ms per fill")
    rounds = [fill(number) for number in range(1, 1_001)]
    _print_row("nodes 1 to 100", rounds[:100])
    _print_row("nodes 901 to 1,000", rounds[900:])


def _cpu_ms(call: Call, clients: Clients) -> list[float]:
    costs = []
    for server, client in clients.items():
        before = server.cpu_seconds()
        call(client)
        costs.append((server.cpu_seconds() - before) * 1000)
    return costs


def _print_row(name: str, rounds: list[list[float]]) -> None:
    """Print each server's median and, if there is a baseline, the median ratio of a round."""
    cells = [f"{median(values):10.1f}" for values in zip(*rounds, strict=True)]
    if len(cells) > 1:
        cells.append(f"{median(ours / theirs for ours, theirs in rounds):8.3f}")
    print(f"  {name:32}{''.join(cells)}", flush=True)
