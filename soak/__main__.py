"""Run CSI traffic against a local server, with one disruption per round, and check the results."""

from __future__ import annotations

import argparse
import sys
import tempfile
import time
from collections import Counter
from collections.abc import Sequence
from pathlib import Path
from random import Random, randrange
from statistics import median_low

from mockdriver.client import CallFailed
from mockdriver.control.v1.cloud_pb2 import Api
from soak import history
from soak.attacks import ATTACKS, STOPPING_ATTACKS, Attack
from soak.model import Facts, settle
from soak.process import ResourceUsage, Server, Violation
from soak.traffic import traffic

MAX_GROWTH = ResourceUsage(memory_mib=80, threads=50, descriptors=20)
"""How much the server's resource usage may grow after the warm-up.

The margin allows for heap fragmentation and idle threads in pools.
"""

HISTORY_SHARE = 0.3
"""The part of a run's time that the history check gets."""


class Run:
    """A soak run. `seed` determines its random choices, and `size` scales the attacks.

    An attack is a disruption from soak/attacks.py. A round runs one attack during CSI traffic, and
    a series is a set of rounds that uses each attack once. Attacks that stop the server run against
    a temporary server. All other attacks share one long-lived server.
    """

    def __init__(self, seed: int, size: float = 1.0) -> None:
        self.seed, self.size, self.peak_mib = seed, size, 0
        self.outcomes, self.attacks = Counter[str](), Counter[str]()
        self.shutdown_seconds: dict[str, float] = {}
        self.usages: list[ResourceUsage] = []
        """The long-lived server's median resource usage in each complete series."""

    def execute(self, seconds: float, attacks: Sequence[Attack] = ATTACKS) -> None:
        """Run rounds for `seconds`, and finish the last one. Raises the first Violation."""
        random = Random(self.seed)
        temporary = tempfile.TemporaryDirectory(prefix="soak-")
        with temporary as directory, Server(Path(directory, "long")) as server:
            facts, apis = Facts(), server.control.cloud.ListApis().apis
            deadline = time.monotonic() + seconds
            while time.monotonic() < deadline:
                usages = []
                for attack in random.sample(attacks, len(attacks)):
                    if time.monotonic() < deadline:
                        self._round(attack, server, facts, apis)
                        usages.append(server.usage())
                        self.peak_mib = server.peak_mib
                        self._print_progress(attack, usages[-1], deadline - time.monotonic())
                if len(usages) == len(attacks):
                    self.usages.append(ResourceUsage(*map(median_low, zip(*usages, strict=True))))
        # The first series is the warm-up.
        for name, bound, *values in zip(
            ResourceUsage._fields, MAX_GROWTH, *self.usages[1:], strict=True
        ):
            if values and values[-1] > values[0] + bound:
                raise Violation(f"{name} keeps growing; the median per series was {values}")

    def _print_progress(self, attack: Attack, usage: ResourceUsage, seconds_left: float) -> None:
        print(
            f"round {self.attacks.total()} ({attack.__name__}) passed: "
            f"{self.outcomes.total():,} calls, {usage}, {max(0, seconds_left) / 60:.1f} min left",
            flush=True,
        )

    def _round(self, attack: Attack, server: Server, facts: Facts, apis: Sequence[Api]) -> None:
        name = attack.__name__
        self.attacks[name] += 1
        seed = f"{self.seed}:{self.attacks.total()}"
        try:
            if attack in STOPPING_ATTACKS:
                facts = Facts()
                with (
                    tempfile.TemporaryDirectory(prefix="soak-") as directory,
                    Server(Path(directory)) as temporary_server,
                ):
                    with traffic(temporary_server, facts, seed, self.outcomes):
                        seconds = attack(temporary_server, Random(seed), self.size)
                    if temporary_server.process.poll() is None:
                        settle(temporary_server, facts, apis)
                self.shutdown_seconds[name] = max(seconds, self.shutdown_seconds.get(name, 0.0))
            else:
                with traffic(server, facts, seed, self.outcomes):
                    attack(server, Random(seed), self.size)
                    server.require_http_responsive()
                settle(server, facts, apis)
        except (Violation, CallFailed) as violation:
            raise Violation(f"round {self.attacks.total()} ({name}): {violation}") from None

    def __str__(self) -> str:
        shutdowns = ", ".join(
            f"{name} {seconds:.1f} s" for name, seconds in self.shutdown_seconds.items()
        )
        return (
            f"calls: {_format_counts(self.outcomes)}\nattacks: {_format_counts(self.attacks)}\n"
            f"slowest shutdowns: {shutdowns}\n"
            f"peak memory: {self.peak_mib} MiB\n"
            f"median {', '.join(ResourceUsage._fields)} per series: {list(map(tuple, self.usages))}"
        )


def _format_counts(counts: Counter[str]) -> str:
    return ", ".join(f"{name} {count:,}" for name, count in counts.most_common())


def main() -> None:
    known = {attack.__name__: attack for attack in ATTACKS}
    names = ["history", *known]
    parser = argparse.ArgumentParser(prog="soak", description=__doc__)
    parser.add_argument("--minutes", type=float, default=10.0)
    parser.add_argument("--seed", type=int, default=randrange(1_000_000))
    parser.add_argument("--only", nargs="+", choices=names, default=names)
    options = parser.parse_args()
    print(f"seed {options.seed}, {options.minutes:g} minutes", flush=True)
    run, seconds = Run(options.seed), options.minutes * 60
    attacks = [known[name] for name in options.only if name in known]
    try:
        if "history" in options.only:
            history_seconds = seconds * HISTORY_SHARE if attacks else seconds
            history.check_all(options.seed, history_seconds)
            seconds -= history_seconds
        if attacks:
            run.execute(seconds, attacks)
            print(run)
    except Violation as violation:
        sys.exit(f"{run}\nFAILED with seed {run.seed}: {violation}")
    print(f"PASSED with seed {run.seed}")


if __name__ == "__main__":
    main()
