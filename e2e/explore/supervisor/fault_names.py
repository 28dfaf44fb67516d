"""Check the faults that the user selects, before anything is built or started."""

from __future__ import annotations

import argparse
import re
from collections.abc import Sequence

from cluster.control_plane import CONTROLLER_MANAGER
from cluster.users import KUBELET, SIDECAR_RULES
from e2e.explore.families.catalog import ERRORS, FAMILIES
from e2e.explore.families.family import Family
from e2e.explore.workloads.definition import Workload
from mockdriver.explore import selection

_COMPONENTS = (*SIDECAR_RULES, KUBELET, CONTROLLER_MANAGER)
_TARGET = re.compile(rf"({'|'.join(_COMPONENTS)})/(start|(watch|create|update|patch|delete)/.+)")


def check(workload: Workload, family: Family, options: Sequence[str]) -> None:
    """Raise ValueError if these options of `mockdriver explore` name a fault that cannot exist."""
    if error := _error(workload, family, options):
        for other in FAMILIES.values():
            if other.options and not _error(workload, other, options):
                raise ValueError(f"that fault needs {other.options[0]} before the `--`")
        raise ValueError(f"{workload.name}: {error}")


def _error(workload: Workload, family: Family, options: Sequence[str]) -> str | None:
    parser = argparse.ArgumentParser(prog="mockdriver explore", add_help=False, allow_abbrev=False)
    for name in ("--only", "--kind", "--rpc", "--while-held", "--custom-kind"):
        parser.add_argument(name, action="append", default=[])
    given, _ = parser.parse_known_args(options)
    try:
        actions = selection.parse_actions(
            [*given.while_held, *(f"{name}=true" for name in family.actions(workload))]
        )
        catalog = selection.Catalog(actions, [*family.custom_kinds(workload), *given.custom_kind])
        catalog.kinds(given.kind)
        for pattern in given.rpc:
            selection.rpc_pattern(pattern)
        injections = catalog.injections(given.only)
    except ValueError as error:
        return str(error)
    component_kinds = set(family.custom_kinds(workload)) - set(ERRORS.custom_kinds(workload))
    for target, _position, kind in injections:
        if kind.name in component_kinds and not _TARGET.fullmatch(target):
            return (
                f"the target is {target!r}; it must be COMPONENT/VERB/RESOURCE or COMPONENT/start, "
                f"where COMPONENT is one of {', '.join(_COMPONENTS)}"
            )
    return None
