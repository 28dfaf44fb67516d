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
from soak.attacks import ATTACKS, ENDS, Attack
from soak.model import Facts, settle
from soak.process import Level, Server, Violation
from soak.traffic import traffic

BOUNDS = Level(memory_mib=80, threads=50, descriptors=20)
"""The allowed growth after the warm-up, for heap fragmentation and idle pool threads."""


class Run:
    """Rounds, all choices of which come from the seed; `size` is the strength of the attacks.

    One server lives through all rounds; an attack that ends a server gets another one. In a series
    each attack comes once.
    """

    def __init__(self, seed: int, size: float = 1.0) -> None:
        self.seed, self.size, self.peak_mib = seed, size, 0
        self.outcomes, self.attacks = Counter[str](), Counter[str]()
        self.stops: dict[str, float] = {}
        self.levels: list[Level] = []
        """Typical ones of each whole series, of the server that lives."""

    def go(self, seconds: float, attacks: Sequence[Attack] = ATTACKS) -> None:
        """Run for so long, and to the end of the round; raise the first Violation."""
        random = Random(self.seed)
        new_folder = tempfile.TemporaryDirectory(prefix="soak-")
        with new_folder as folder, Server(Path(folder, "long")) as server:
            facts, apis = Facts(), server.control.cloud.ListApis().apis
            end_at = time.monotonic() + seconds
            while time.monotonic() < end_at:
                levels = []
                for attack in random.sample(attacks, len(attacks)):
                    if time.monotonic() < end_at:
                        self._round(attack, server, facts, apis)
                        levels.append(server.level())
                        self.peak_mib = server.peak_mib
                        self._print_progress(attack, levels[-1], end_at - time.monotonic())
                if len(levels) == len(attacks):
                    self.levels.append(Level(*map(median_low, zip(*levels, strict=True))))
        # The first series is the warm-up.
        for name, bound, *values in zip(Level._fields, BOUNDS, *self.levels[1:], strict=True):
            if values and values[-1] > values[0] + bound:
                raise Violation(f"{name} keeps growing; the median per series was {values}")

    def _print_progress(self, attack: Attack, level: Level, seconds_left: float) -> None:
        print(
            f"round {self.attacks.total()} ({attack.__name__}) passed: "
            f"{self.outcomes.total():,} calls, {level}, {max(0, seconds_left) / 60:.1f} min left",
            flush=True,
        )

    def _round(self, attack: Attack, server: Server, facts: Facts, apis: Sequence[Api]) -> None:
        name = attack.__name__
        self.attacks[name] += 1
        seed = f"{self.seed}:{self.attacks.total()}"
        try:
            if attack in ENDS:
                facts = Facts()
                with (
                    tempfile.TemporaryDirectory(prefix="soak-") as folder,
                    Server(Path(folder)) as other,
                ):
                    with traffic(other, facts, seed, self.outcomes):
                        seconds = attack(other, Random(seed), self.size)
                    if other.process.poll() is None:
                        settle(other, facts, apis)
                self.stops[name] = max(seconds, self.stops.get(name, 0.0))
            else:
                with traffic(server, facts, seed, self.outcomes):
                    attack(server, Random(seed), self.size)
                    server.pages_must_answer()
                settle(server, facts, apis)
        except (Violation, CallFailed) as violation:
            raise Violation(f"round {self.attacks.total()} ({name}): {violation}") from None

    def __str__(self) -> str:
        stops = ", ".join(f"{name} {seconds:.1f} s" for name, seconds in self.stops.items())
        return (
            f"calls: {_listed(self.outcomes)}\nattacks: {_listed(self.attacks)}\n"
            f"slowest shutdowns: {stops}\n"
            f"peak memory: {self.peak_mib} MiB\n"
            f"median {', '.join(Level._fields)} per series: {list(map(tuple, self.levels))}"
        )


def _listed(counts: Counter[str]) -> str:
    return ", ".join(f"{name} {count:,}" for name, count in counts.most_common())


def main() -> None:
    known = {attack.__name__: attack for attack in ATTACKS}
    options = argparse.ArgumentParser(prog="soak", description=__doc__)
    options.add_argument("--minutes", type=float, default=10.0)
    options.add_argument("--seed", type=int, default=randrange(1_000_000))
    options.add_argument("--only", nargs="+", choices=known, default=list(known))
    given = options.parse_args()
    print(f"seed {given.seed}, {given.minutes:g} minutes", flush=True)
    run = Run(given.seed)
    try:
        run.go(given.minutes * 60, [known[name] for name in given.only])
    except Violation as violation:
        sys.exit(f"{run}\nFAILED with seed {run.seed}: {violation}")
    print(f"{run}\nPASSED with seed {run.seed}")


if __name__ == "__main__":
    main()
