"""The init container of the kep-6011 overlay, against a fake API server on loopback."""

import pytest

from mockdriver.kube import require_kep_6011


def serve_version(api, version, *fields):
    spec = {"properties": {name: {} for name in fields}}
    api.objects = {
        "/version": {"gitVersion": version},
        "/openapi/v3/apis/storage.k8s.io/v1": {
            "components": {"schemas": {"io.k8s.api.storage.v1.CSINodeSpec": spec}}
        },
    }


def test_only_a_cluster_that_lacks_driver_registrations_is_rejected(api):
    serve_version(api, "v1.37.0-backport", "drivers", "driverRegistrations")
    require_kep_6011.main()

    serve_version(api, "v1.34.3", "drivers")
    with pytest.raises(SystemExit, match=r"needs Kubernetes 1\.38 or later, but this is v1\.34\.3"):
        require_kep_6011.main()


def test_failed_request_is_not_reported_as_an_old_version(api):
    with pytest.raises(SystemExit, match=r"cannot check for KEP-6011 support: GET .* returned 404"):
        require_kep_6011.main()
