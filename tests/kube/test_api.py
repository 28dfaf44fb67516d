"""Token reviews and pin-volume, against a fake API server on loopback."""

import pytest
from click.testing import CliRunner

from mockdriver.cli import main
from mockdriver.kube import api as kube_api
from mockdriver.relay.credentials import (
    REVIEW_SECONDS,
    PermissionDenied,
    ServiceAccountTokens,
    Unauthenticated,
)
from mockdriver.runtime import VirtualRuntime

REVIEWS = "/apis/authentication.k8s.io/v1/tokenreviews"
VALID = {
    "authenticated": True,
    "audiences": ["mockdriver"],
    "user": {
        "username": "system:serviceaccount:ns:agent",
        "extra": {"authentication.kubernetes.io/node-name": ["a"]},
    },
}


@pytest.mark.parametrize(
    ("status", "node", "error"),
    [
        ({"user": {}, "error": "expired"}, "a", Unauthenticated),
        ({**VALID, "audiences": ["kubernetes"]}, "a", Unauthenticated),
        ({**VALID, "user": {"username": "system:serviceaccount:ns:other"}}, "a", PermissionDenied),
        (VALID, "b", PermissionDenied),
    ],
)
def test_invalid_service_account_token_is_rejected(api, status, node, error):
    api.objects[REVIEWS] = {"status": status}

    with pytest.raises(error):
        ServiceAccountTokens(kube_api.KubeApi(), VirtualRuntime(), "ns/agent").check("jwt", node)


def test_successful_token_review_is_cached_for_a_limited_time(api):
    clock = VirtualRuntime()
    tokens = ServiceAccountTokens(kube_api.KubeApi(), clock, "ns/agent")
    api.objects[REVIEWS] = {"status": VALID}

    tokens.check("jwt", "a")
    tokens.check("jwt", "a")
    assert [body["spec"] for body in api.writes] == [{"token": "jwt", "audiences": ["mockdriver"]}]

    api.objects.clear()
    clock.advance(REVIEW_SECONDS)
    with pytest.raises(kube_api.KubeApiError, match="returned 404"):
        tokens.check("jwt", "a")


def test_state_volume_is_pinned_once_to_the_node_hostname_label(api):
    spec = {"hostPath": {"path": "/state"}}
    api.objects = {
        "/api/v1/namespaces/ns/persistentvolumeclaims/state": {"spec": {"volumeName": "pv"}},
        "/api/v1/persistentvolumes/pv": {"spec": spec},
        "/api/v1/nodes/a": {"metadata": {"labels": {"kubernetes.io/hostname": "host-a"}}},
    }

    for node in "ab":
        result = CliRunner().invoke(main, ["pin-volume", "--claim=state", f"--node={node}"])
        assert result.exit_code == 0, result.output
        (patch,) = api.writes
        spec |= patch["spec"]

    (term,) = spec["nodeAffinity"]["required"]["nodeSelectorTerms"]
    assert term["matchExpressions"][0]["values"] == ["host-a"]
