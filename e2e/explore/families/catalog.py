"""All families of faults."""

from __future__ import annotations

from e2e.explore.families.actions import Actions
from e2e.explore.families.api_faults import ApiFaults
from e2e.explore.families.controller_faults import ControllerFaults
from e2e.explore.families.errors import Errors
from e2e.explore.families.startup_faults import StartupFaults

ERRORS = Errors()

FAMILIES = {
    family.name: family
    for family in (ApiFaults(), Actions(), ControllerFaults(), ERRORS, StartupFaults())
}
"""The families by name. Those that take longest come first."""
