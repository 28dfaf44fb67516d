"""Run workloads on real orchestrators under `mockdriver explore`. This is `make explore`.

Options after `--` go to `mockdriver explore`, such as `-- --only=CreateVolume:1:timeout`. Each
workload gets its own `mockdriver explore` process, and this program exits with the highest of their
exit codes.
"""

# ruff: noqa: S603, T201 - a command-line program that runs other programs

from __future__ import annotations

import argparse
import shutil
import subprocess
import sys
from collections.abc import Iterator, Sequence
from contextlib import ExitStack, contextmanager
from pathlib import Path

from e2e.cluster.cluster import running_cluster
from e2e.cluster.driver_environment import DriverEnvironment
from e2e.cluster.processes import UnexpectedExit
from e2e.cluster.programs import ProgramNotFound, Programs
from e2e.cluster.run_directory import run_directory
from e2e.cluster.signals import handle_termination_signals
from e2e.cluster.waiting import WaitTimeout
from e2e.explore import nomad
from e2e.explore.actions import ACTIONS
from e2e.explore.kubernetes_setup import (
    DEFAULT_EXPLORATIONS,
    EXPLORATIONS,
    explore_command,
    prepare,
    wait_and_restart,
)
from e2e.explore.nomad import CANNOT_EXPLORE
from e2e.explore.reproduction import reproduce_option
from tools.bootstrap import CACHE
from tools.real_node import unavailable_reason

NOMAD = "nomad"
INTERRUPTED = 130


def main(arguments: list[str]) -> int:
    split = arguments.index("--") if "--" in arguments else len(arguments)
    options, explore_options = _parse(arguments[:split]), arguments[split + 1 :]
    handle_termination_signals()
    codes = []
    try:
        if names := [name for name in options.names if name != NOMAD]:
            codes += _explore_kubernetes(
                names, options.findings, explore_options, with_actions=options.actions
            )
        if NOMAD in options.names:
            findings = f"--findings={options.findings / NOMAD}"
            reproduce = reproduce_option([NOMAD], explore_options)
            codes.append(nomad.explore([findings, reproduce, *explore_options]))
    except (UnexpectedExit, WaitTimeout, ProgramNotFound) as error:
        print(f"explore: {error}", file=sys.stderr)
        return CANNOT_EXPLORE
    except KeyboardInterrupt:
        return INTERRUPTED
    return max(code if code >= 0 else CANNOT_EXPLORE for code in codes)


def _parse(arguments: Sequence[str]) -> argparse.Namespace:
    parser = argparse.ArgumentParser(prog="python -m e2e.explore", description=__doc__)
    allowed = ", ".join([*EXPLORATIONS, NOMAD])
    default = ", ".join(DEFAULT_EXPLORATIONS)
    parser.add_argument(
        "names", nargs="*", metavar="NAME", help=f"one of {allowed} (default: {default})"
    )
    parser.add_argument(
        "--actions",
        action="store_true",
        help="instead of injecting errors, act while each call is held, and also report stuck "
        f"objects. The actions are {', '.join(ACTIONS)}",
    )
    parser.add_argument(
        "--findings",
        type=Path,
        default=CACHE / "findings",
        metavar="DIRECTORY",
        help="save reports and findings here (default: .cache/findings)",
    )
    options = parser.parse_args(arguments)
    options.names = list(dict.fromkeys(options.names or DEFAULT_EXPLORATIONS))
    if options.actions and NOMAD in options.names:
        parser.error(f"--actions applies only to Kubernetes workloads, not to {NOMAD}")
    for name in options.names:
        if name != NOMAD and name not in EXPLORATIONS:
            parser.error(f"NAME is {name!r}; it must be one of {allowed}")
        if name != NOMAD and EXPLORATIONS[name].nodes and (reason := unavailable_reason()):
            parser.error(f"{name} needs real nodes: {reason}")
    return options


def _explore_kubernetes(
    names: Sequence[str], findings: Path, options: Sequence[str], *, with_actions: bool
) -> list[int]:
    """Explore in parallel, with one driver each. The workloads spend most of their time waiting."""
    with (
        run_directory() as directory,
        running_cluster(directory, Programs.from_environment()) as cluster,
        ExitStack() as stack,
    ):
        # Prepare every environment before starting any workload. Starting nodes is CPU-intensive,
        # and would make running workloads time out.
        environments = [stack.enter_context(cluster.driver_environment(name)) for name in names]
        for environment in environments:
            prepare(cluster, environment, environment.name, with_actions=with_actions)
        processes = {}
        for name, environment in zip(names, environments, strict=True):
            own = [
                f"--findings={findings / name}",
                reproduce_option([name, *(["--actions"] if with_actions else [])], options),
            ]
            command = explore_command(
                cluster, environment, name, [*own, *options], with_actions=with_actions
            )
            processes[name] = stack.enter_context(_exploring(command, environment, findings / name))
        for name, process in processes.items():
            wait_and_restart(process, environments if with_actions else ())
            report = (findings / name / "report.txt").read_text(encoding="utf-8")
            print(f"\n{name}:\n{report}", end="", flush=True)
        return [process.returncode for process in processes.values()]


@contextmanager
def _exploring(
    command: Sequence[str], environment: DriverEnvironment, findings: Path
) -> Iterator[subprocess.Popen[bytes]]:
    """Run the command during the block, and then save the logs of the sidecars and nodes."""
    (findings / "logs").mkdir(parents=True, exist_ok=True)
    report = findings / "report.txt"
    with report.open("wb") as output:
        print(f"{environment.name}: writing progress to {report}", flush=True)
        with subprocess.Popen(command, stdout=output, stderr=output) as process:
            try:
                yield process
            finally:
                process.terminate()
                for log in environment.processes.logs.glob("*.log"):
                    shutil.copy(log, findings / "logs")


if __name__ == "__main__":
    sys.exit(main(sys.argv[1:]))
