"""The configuration files for kind (Kubernetes in Docker) in deploy/."""

import yaml

from cluster.programs import gate_flags
from tools.bootstrap import ROOT


def test_kind_config_for_kep_6011_adds_only_the_feature_gate():
    plain, kep = (
        yaml.safe_load((ROOT / "deploy" / name).read_text())
        for name in ("kind.yaml", "kind-kep-6011.yaml")
    )

    ((gate, enabled),) = kep.pop("featureGates").items()

    assert enabled is True
    assert gate_flags(enabled=True) == [f"--feature-gates={gate}=true"]
    assert kep == plain
