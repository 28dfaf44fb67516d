"""Run impatient clients against a driver without faults, in each configuration of the driver."""

from __future__ import annotations

import socket
import subprocess
import sys
import tempfile
import time
from collections import Counter
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack
from itertools import product
from pathlib import Path
from typing import Any, NamedTuple

import grpc

from cluster.mounts import enter_private_namespace
from csi_spec.csi_pb2_grpc import ControllerStub, NodeStub
from mockdriver.cloud.api import MUTATING_APIS
from mockdriver.testing import Driver, start
from mockdriver.testing.process import environment_without_settings
from soak.impatient_client import NODE, ImpatientClient
from soak.process import Violation
from tools.real_mounts import can_mount

_TRANSITIONS = ("attach", "detach", "snapshot")
CLOUDS: dict[str, dict[str, Any]] = {
    "fast": {},
    "slow": {
        "api": {api: {"delay": "20ms"} for api in MUTATING_APIS},
        "transitions": dict.fromkeys(_TRANSITIONS, "after 30ms"),
        "read_lag": "300ms",
    },
    "rate-limited": {"api": {api: {"burst": 2, "per_second": 15} for api in MUTATING_APIS}},
    "serial": {
        "transitions": dict.fromkeys(_TRANSITIONS, "after 3 reads"),
        "one_operation_per_instance": True,
    },
}


class Setup(NamedTuple):
    """A configuration. `cloud` is a key of CLOUDS, and `mounts` a value of --node-mounts."""

    cloud: str
    state: bool
    agent: bool
    mounts: str


def check_all(seed: int, seconds: float) -> None:
    """Divide `seconds` among all configurations. Raises the first Violation."""
    mounts = ["directory"]
    if can_mount():
        enter_private_namespace(Path(tempfile.gettempdir()))
        mounts.append("bind")
    else:
        print("the history check omits real mounts, which need root")
    setups = [Setup(*values) for values in product(CLOUDS, (False, True), (False, True), mounts)]
    for setup in setups:
        codes = check(setup, seed, seconds / len(setups))
        print(f"history passed with {setup}: {dict(codes)}", flush=True)


def check(setup: Setup, seed: int, seconds: float, clients: int = 32) -> Counter[str]:
    """Check one configuration, and return the number of calls by status code."""
    with ExitStack() as stack:
        # A client that finds a violation leaves its mounts behind.
        temporary = tempfile.TemporaryDirectory(prefix="soak-", ignore_cleanup_errors=True)
        root = Path(stack.enter_context(temporary)).resolve()
        driver, node = _start(setup, root, stack)
        stubs = ControllerStub(driver.channel()), NodeStub(node)
        group = [ImpatientClient(f"client-{seed}-{n}", driver, stubs, root) for n in range(clients)]
        end = time.monotonic() + seconds
        with ThreadPoolExecutor(clients) as pool:
            problems = list(filter(None, pool.map(lambda client: client.run(end), group)))
        if problems := problems or _final_problems(driver, root):
            raise Violation("\n".join([f"history with {setup}:", *problems]))
    return Counter(code for client in group for _, code in client.history)


def _final_problems(driver: Driver, root: Path) -> list[str]:
    try:
        driver.expect_no_leaks(timeout_seconds=10)
        driver.verify_rules(enable=["concurrent-calls"])
    except AssertionError as error:
        return [f"a check blames a correct CO: {error}"]
    return [f"the target {path.name} remains" for path in root.glob("*-target")]


def _start(setup: Setup, root: Path, stack: ExitStack) -> tuple[Driver, grpc.Channel]:
    """Return a running driver, and a channel to the Node service."""
    scenario = {
        "scenario": "history",
        "cloud": {"instances": [{"id": NODE}], **CLOUDS[setup.cloud]},
    }
    mounts = [f"--node-mounts={setup.mounts}"]
    if setup.mounts == "bind":
        mounts.append(f"--volumes-dir={root / 'volumes'}")
    with socket.create_server(("127.0.0.1", 0)) as listener:
        address = f"127.0.0.1:{listener.getsockname()[1]}"
    options = [f"--agents={address}"] if setup.agent else [*mounts]
    if setup.state:
        options.append(f"--state={root / 'state.db'}")
    driver = stack.enter_context(start(scenario, serve_options=options, strict=True))
    if not setup.agent:
        return driver, driver.channel()

    program, endpoint = [sys.executable, "-m", "mockdriver"], f"unix://{root}/agent.sock"
    flags = [f"--endpoint={endpoint}", f"--node={NODE}", f"--controller={address}", *mounts]
    agent = subprocess.Popen(
        [*program, "agent", *flags],
        stdout=subprocess.DEVNULL,
        env=environment_without_settings(),
    )
    stack.enter_context(agent)
    stack.callback(agent.terminate)
    subprocess.check_output([*program, "wait", f"--endpoint={endpoint}"])
    return driver, stack.enter_context(grpc.insecure_channel(endpoint))
