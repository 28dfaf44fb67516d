"""Checks of the attacher suite itself. `make attacher-suite ARGS=--mutations` does the rest."""

import ast
import os
import re
import subprocess
import sys

import pytest

from cluster.programs import ATTACHER_VARIABLE
from e2e.explore.run.patience import PATIENCE_VARIABLE
from e2e.kep_6011.attacher.assumptions import FLAGS_AND_RBAC
from e2e.kep_6011.attacher.mutations import MUTATIONS, Mutation
from tools.bootstrap import ROOT

SUITE = ROOT / "e2e" / "kep_6011" / "attacher"
TESTS = sorted(
    name
    for file in SUITE.glob("test_*.py")
    for name in re.findall(r"^def (test_\w+)", file.read_text(), re.MULTILINE)
)


def test_every_test_has_a_mutation():
    assert sorted({test for bug in MUTATIONS.values() for test in bug.test_functions}) == TESTS


def test_readme_maps_every_test_to_the_kep():
    named = re.findall(r"`(test_\w+)`", (ROOT / "e2e" / "README.md").read_text())

    assert sorted(set(named)) == TESTS


@pytest.mark.parametrize("name", MUTATIONS)
def test_mutation_applies_to_the_sidecar(name):
    sources, original = MUTATIONS[name].sources(), Mutation().sources()

    for module in MUTATIONS[name].edits:
        assert ast.dump(ast.parse(sources[module])) != ast.dump(ast.parse(original[module]))


def test_attacher_that_registers_no_node_stops_the_run(set_up, tmp_path):
    attacher = tmp_path / "idle"
    attacher.write_text("#!/bin/sh\necho nothing to do\nexec sleep 600\n")
    attacher.chmod(0o755)
    variables = os.environ | {ATTACHER_VARIABLE: str(attacher), PATIENCE_VARIABLE: "3"}
    command = [sys.executable, "-m", "pytest", SUITE]

    result = subprocess.run(command, env=variables, capture_output=True, text=True, check=False)

    assert result.returncode == 1
    for text in ("cannot register any node", "last value", "driverRegistrations", "nothing to do"):
        assert text in result.stdout
    assert FLAGS_AND_RBAC in result.stdout
    assert " 1 error in " in result.stdout
