"""The kind configurations."""

import yaml

from e2e.cluster.programs import gate_flags
from tools.bootstrap import ROOT


def test_kep_configuration_adds_only_the_gate_that_the_e2e_cluster_uses():
    plain, kep = (
        yaml.safe_load((ROOT / "deploy" / name).read_text())
        for name in ("kind.yaml", "kind-kep-6011.yaml")
    )

    ((gate, enabled),) = kep.pop("featureGates").items()

    assert enabled is True
    assert gate_flags(enabled=True) == [f"--feature-gates={gate}=true"]
    assert kep == plain
