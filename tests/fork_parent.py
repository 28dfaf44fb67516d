"""Prepares the process from which tests/forking.py forks, so that no server repeats this work."""

import gc
from importlib import import_module

from mockdriver.scenario.driver_model import DriverModel
from mockdriver.scenario.loader import load
from mockdriver.scenario.shipped import DEFAULT
from mockdriver.server import reflection

for name in (
    "grpc._server",
    "mockdriver.cli.agent",
    "mockdriver.cli.serve",
    "mockdriver.dashboard.app",
    "mockdriver.metrics.metrics",
    "pytest",  # multiprocessing imports the parent's main module in every child.
    "tests.forking",
):
    import_module(name)

# pydantic builds a schema when it is first used, which is most of a forked server's startup.
load(DEFAULT)
DriverModel()
reflection.methods([])  # The first call builds a descriptor.

gc.freeze()
