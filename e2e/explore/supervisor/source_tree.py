"""Give a cluster the RBAC rules and CRDs of a sidecar's source tree, or else the pinned ones."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from pathlib import Path
from typing import NamedTuple

from cluster import snapshots
from cluster.api import Api
from cluster.objects.kinds import CLUSTER_ROLE, Json
from cluster.users import NODE_INFO_SIDECAR, SIDECAR_RULES, rule
from e2e.explore.supervisor.user_setup import read_manifests

_LEASES = rule("coordination.k8s.io", "leases", "get list watch create update delete")


class SourceTree(NamedTuple):
    rules: Mapping[str, list[Json]] = {}
    """The RBAC rules by program."""
    crds: Sequence[Json] = ()

    @classmethod
    def read(cls, directory: Path, programs: Sequence[str]) -> SourceTree:
        """Read the manifests of these programs. Raises ValueError if one is missing."""
        if not directory.is_dir():
            raise ValueError(f"--source is {str(directory)!r}; it must be an existing directory")
        crds = []
        if snapshots.CONTROLLER in programs:
            if not (files := snapshots.crd_files(directory / "client")):
                raise ValueError(f"{directory} has no CRDs in client/config/crd")
            crds = [crd for file in files for crd in read_manifests(file)]
        return cls({name: _rules(directory, name) for name in programs}, crds)

    def grant(self, api: Api) -> None:
        """Replace the sidecars' roles. Add the rules that their manifests leave to the user."""
        for name in SIDECAR_RULES.keys() - {NODE_INFO_SIDECAR}:
            rules = self.rules.get(name, [*SIDECAR_RULES[name], _LEASES])
            optional = (
                rule("", "nodes") if name == snapshots.CONTROLLER else rule("", "secrets", "get")
            )
            api.patch(CLUSTER_ROLE, name, {"rules": [*rules, optional]})


def _rules(directory: Path, program: str) -> list[Json]:
    """Return the rules of all of a program's roles. Those of a Role apply to every namespace."""
    names = (f"deploy/kubernetes/{program}/rbac-{program}.yaml", "deploy/kubernetes/rbac.yaml")
    for file in (directory / name for name in names):
        if file.is_file():
            return [each for role in read_manifests(file) for each in role.get("rules") or ()]
    raise ValueError(f"{directory} has neither {' nor '.join(names)}")
