"""Run the named benchmarks, or all of them. docs/project/measurements.md describes the method."""

from __future__ import annotations

from collections.abc import Callable
from pathlib import Path

import click

from benchmarks import call_rate, control, explore, fixtures, go_module, polling, startup, states

COMPARISONS = {
    "startup": startup.main,
    "lookups": call_rate.lookups,
    "cycle": call_rate.cycle,
    "control": control.main,
    "explore": explore.main,
}
BENCHMARKS: dict[str, Callable[..., None]] = {
    **COMPARISONS,
    "faults": call_rate.faults,
    "burst": call_rate.burst,
    "polling": polling.main,
    "fixtures": fixtures.main,
    "go": go_module.main,
    "snapshots": states.main,
}


@click.command(
    help=__doc__,
    epilog="\b\n" + "\n".join(f"{name:10} {run.__doc__}" for name, run in BENCHMARKS.items()),
)
@click.argument("names", nargs=-1, type=click.Choice(list(BENCHMARKS)), metavar="[NAME]...")
@click.option(
    "--baseline",
    type=click.Path(exists=True, file_okay=False, path_type=Path),
    help=f"Another checkout with its own .venv, to compare with in {', '.join(COMPARISONS)}.",
)
def main(names: tuple[str, ...], baseline: Path | None) -> None:
    for name in names or BENCHMARKS:
        print(f"\n{name}: {BENCHMARKS[name].__doc__}", flush=True)
        if name in COMPARISONS:
            COMPARISONS[name](baseline)
        else:
            BENCHMARKS[name]()


if __name__ == "__main__":
    main()
