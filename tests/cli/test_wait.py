"""`mockdriver wait`, which blocks until a server is ready or a timeout expires."""

from __future__ import annotations

import subprocess
import sys
import tempfile
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import click
import grpc
import pytest
from click.testing import CliRunner

from mockdriver.cli import main
from mockdriver.endpoint import grpc_target
from mockdriver.server.health import Health
from tests.conftest import Serve
from tests.server.in_process import make
from tests.serving import environment
from tests.waiting import TIMEOUT_SECONDS, wait_until


@pytest.fixture
def directory() -> Iterator[Path]:
    """A temporary directory with a path short enough for a Unix socket."""
    with tempfile.TemporaryDirectory(prefix="mockdriver-wait-") as name:
        yield Path(name)


def run(*arguments: str | Path) -> click.testing.Result:
    """Run `mockdriver wait` in this process."""
    return CliRunner().invoke(main, ["wait", *map(str, arguments)])


def test_wait_succeeds_for_a_ready_server(serve: Serve) -> None:
    server = serve()

    result = run("--endpoint", server.path)

    assert result.exit_code == 0
    assert result.stdout == f"unix://{server.path}: ready\n"


def test_wait_can_start_before_the_socket_exists(directory: Path, serve: Serve) -> None:
    waiting = subprocess.Popen(
        [
            sys.executable,
            "-m",
            "mockdriver",
            "wait",
            "--endpoint",
            directory / "s",
            "--timeout",
            "5m",
        ],
        env=environment(),
        stdout=subprocess.PIPE,
    )
    try:
        # Start the server after the command. The command may not be polling yet, which the test
        # cannot observe, but it must succeed either way.
        serve("--endpoint", directory / "s")

        assert waiting.wait(TIMEOUT_SECONDS) == 0
    finally:
        waiting.kill()
        waiting.communicate()


class RecordingHealth(Health):
    """Records whether the health status has been checked."""

    was_checked = is_ready = False

    @property
    def serving(self) -> bool:
        self.was_checked = True
        return self.is_ready

    @serving.setter
    def serving(self, _: bool) -> None: ...


def test_wait_continues_while_the_server_is_not_serving(directory: Path) -> None:
    server = make()
    server.health = health = RecordingHealth()
    server.listen(directory / "s", "i-1")
    try:
        result = run("--endpoint", directory / "s", "--timeout", "300ms")
        assert result.exit_code == 1
        assert "the server reports NOT_SERVING, after 0.3 s" in result.stderr
        health.was_checked = False

        with ThreadPoolExecutor() as pool:
            waiting = pool.submit(run, "--endpoint", directory / "s", "--timeout", "5m")
            wait_until(lambda: health.was_checked, "the first health check")
            health.is_ready = True

            assert waiting.result(TIMEOUT_SECONDS).exit_code == 0
    finally:
        server.stop(0)


def test_wait_survives_server_replacement(directory: Path) -> None:
    first, second = make(), make()
    first.health = health = RecordingHealth()
    first.listen(directory / "s", "i-1")
    try:
        with ThreadPoolExecutor() as pool:
            waiting = pool.submit(run, "--endpoint", directory / "s", "--timeout", "5m")
            wait_until(lambda: health.was_checked, "the first health check")
            first.stop(0)
            second.listen(directory / "s", "i-1")
            second.health.serving = True

            assert waiting.result(TIMEOUT_SECONDS).exit_code == 0
    finally:
        second.stop(0)


def test_wait_fails_immediately_without_a_health_service(directory: Path) -> None:
    with ThreadPoolExecutor(1) as pool:
        other = grpc.server(pool)
        other.add_insecure_port(grpc_target(directory / "s"))
        other.start()

        result = run("--endpoint", directory / "s", "--timeout", "8760h")

        other.stop(None).wait()
    assert result.exit_code == 1
    assert result.stderr.endswith("not ready: the server has no gRPC health service\n")


@pytest.mark.parametrize(
    ("path_exists", "problem"),
    [(False, "the socket does not exist"), (True, "the server does not respond")],
)
def test_wait_timeout_reports_why_the_server_is_not_ready(
    directory: Path, path_exists: bool, problem: str
) -> None:
    if path_exists:
        (directory / "s").touch()

    result = run("--endpoint", directory / "s", "--timeout", "0s")

    assert (result.exit_code, result.stdout) == (1, "")
    assert result.stderr == f"unix://{directory}/s: not ready: {problem}, after 0 s\n"


@pytest.mark.parametrize(
    ("arguments", "reason"),
    [
        (["--timeout", "30"], '"30" is not a duration with a unit'),
        (["--endpoint", "tcp://localhost"], "expected HOST:PORT"),
    ],
)
def test_invalid_option_error_states_the_expected_format(arguments: list[str], reason: str) -> None:
    result = run(*arguments)

    assert result.exit_code == click.UsageError.exit_code
    assert reason in result.stderr


def test_wait_reads_the_endpoint_from_the_csi_endpoint_variable(directory: Path) -> None:
    runner = CliRunner(env={"CSI_ENDPOINT": f"unix://{directory}/s", "MOCKDRIVER_TIMEOUT": "1ms"})

    assert f"unix://{directory}/s" in runner.invoke(main, ["wait"]).stderr
