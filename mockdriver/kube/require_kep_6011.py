"""Fail on a Kubernetes version without KEP-6011: `python -m mockdriver.kube.require_kep_6011`.

This is the init container of deploy/overlays/kep-6011. Without it, the driver would start and
every node would silently use the traditional flow. A feature gate that is merely off is not an
error, because a cluster passes through that state during an upgrade or a rollback.
"""

from __future__ import annotations

from mockdriver.kube.api import KubeApi, KubeApiError

_SCHEMAS = "/openapi/v3/apis/storage.k8s.io/v1"
_CSI_NODE_SPEC = "io.k8s.api.storage.v1.CSINodeSpec"


def main() -> None:
    """Raise SystemExit unless the API server knows the CSINode field that KEP-6011 adds."""
    try:
        api = KubeApi()
        # Check the schema instead of the version, so that a fork with a backport passes.
        schemas = api.request("GET", _SCHEMAS)["components"]["schemas"]
        if "driverRegistrations" in schemas[_CSI_NODE_SPEC]["properties"]:
            return
        version = api.request("GET", "/version")["gitVersion"]
    except KubeApiError as error:
        raise SystemExit(f"Error: cannot check for KEP-6011 support: {error}") from None
    raise SystemExit(
        f"Error: the kep-6011 overlay needs Kubernetes 1.38 or later, but this is {version}.\n"
        "Apply deploy/base to use the traditional flow."
    )


if __name__ == "__main__":
    main()
