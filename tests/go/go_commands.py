"""Runs `go test` and the Go linters in a module of this repository, or in a user's module."""

from __future__ import annotations

import json
import shutil
import subprocess
import sys
from collections import defaultdict
from pathlib import Path

from tests.go.go_client import EXAMPLE
from tests.packaging.tree import ROOT
from tools.go_programs import program
from tools.go_toolchain import FAST_BUILD_FLAGS, go, go_environment

MOCKDRIVER = Path(sys.executable).parent / "mockdriver"


def go_variables() -> dict[str, str]:
    """Return an environment in which `go` is on PATH and shares the project's build cache."""
    variables = {
        name: value
        for name, value in go_environment().items()
        if not name.startswith("MOCKDRIVER_")
    }
    return {
        **variables,
        # staticcheck runs `go` itself, so the flags must be in the environment.
        "GOFLAGS": f"{variables['GOFLAGS']} '{FAST_BUILD_FLAGS}'",
        "MOCKDRIVER": str(MOCKDRIVER),
        "PATH": f"{go().parent}:{variables['PATH']}",
    }


def run(
    directory: Path, *command: str | Path, **variables: str
) -> subprocess.CompletedProcess[str]:
    """Run a command with `go_variables`. Its standard error is merged into `stdout`."""
    return subprocess.run(
        command,
        cwd=directory,
        env={**go_variables(), **variables},
        stdout=subprocess.PIPE,
        stderr=subprocess.STDOUT,
        text=True,
        check=False,
    )


def output_of(directory: Path, *command: str | Path, **variables: str) -> str:
    """Run a command that must succeed, and return its output."""
    result = run(directory, *command, **variables)
    assert result.returncode == 0, result.stdout
    return result.stdout


def copy_example(directory: Path, extra_files: Path, example: Path = EXAMPLE) -> Path:
    """Copy an example module and the contents of `extra_files` into `directory`."""
    for source in (example, extra_files):
        shutil.copytree(source, directory, dirs_exist_ok=True)
    output_of(directory, "go", "mod", "edit", f"-replace=example.com/mockdriver={ROOT / 'go'}")
    return directory


def go_test(directory: Path, *arguments: str, **variables: str) -> str:
    """Run Go tests that must pass, and return their verbose output."""
    # -count=1 disables Go's test cache, which does not know that mockdriver has changed.
    return output_of(directory, "go", "test", "-vet=off", "-count=1", "-v", *arguments, **variables)


def subtest_results(module: Path, pattern: str) -> tuple[dict[str, str], dict[str, str]]:
    """Run the tests that match a pattern. Return the outcome and output of each direct subtest."""
    result = run(module, "go", "test", "-vet=off", "-count=1", "-json", f"-run={pattern}")
    outcomes, output = {}, defaultdict[str, str](str)
    for event in (json.loads(line) for line in result.stdout.splitlines() if line.startswith("{")):
        _, name, *nested = (*event.get("Test", "").split("/"), "")
        output[name] += event.get("Output", "")
        if name and not any(nested) and event["Action"] in ("pass", "fail"):
            outcomes[name] = event["Action"]
    assert outcomes, result.stdout
    return outcomes, output


def assert_formatted_and_vetted(module: Path, packages: str = "./...") -> None:
    """Assert that gofmt and go vet accept the packages, as built from the directory `module`."""
    goroot = Path(output_of(module, "go", "env", "GOROOT").splitlines()[-1])
    output_of(module, "go", "vet", packages)  # This also downloads, which `go list` would report.
    directories = output_of(module, "go", "list", "-f", "{{.Dir}}", packages).splitlines()
    assert output_of(module, goroot / "bin" / "gofmt", "-d", *directories) == ""


def assert_passes_staticcheck(module: Path, packages: str = "./...") -> None:
    """Assert that staticcheck accepts the packages. Its first run analyzes every dependency."""
    output_of(module, program("staticcheck"), packages)
