"""Run the named benchmarks, or all of them. docs/limits.md describes the method."""

from __future__ import annotations

import click

from benchmarks import call_rate, explore, fixtures, startup, states

BENCHMARKS = {
    "startup": startup.main,
    "lookups": call_rate.lookups,
    "cycle": call_rate.cycle,
    "faults": call_rate.faults,
    "burst": call_rate.burst,
    "explore": explore.main,
    "fixtures": fixtures.main,
    "snapshots": states.main,
}


@click.command(
    help=__doc__,
    epilog="\b\n" + "\n".join(f"{name:10} {run.__doc__}" for name, run in BENCHMARKS.items()),
)
@click.argument("names", nargs=-1, type=click.Choice(list(BENCHMARKS)), metavar="[NAME]...")
def main(names: tuple[str, ...]) -> None:
    for name in names or BENCHMARKS:
        print(f"\n{name}: {BENCHMARKS[name].__doc__}", flush=True)
        BENCHMARKS[name]()


if __name__ == "__main__":
    main()
