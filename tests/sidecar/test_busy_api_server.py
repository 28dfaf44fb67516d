"""The sidecar's controller against an API server that throttles requests and ends watches."""

import asyncio
import json
from collections import defaultdict
from contextlib import asynccontextmanager
from types import SimpleNamespace

import httpx
import pytest

from csi_spec import csi_pb2
from mockdriver.sidecar.app import Controller
from mockdriver.sidecar.kubernetes import Kubernetes

PATCH = "PATCH csinodes/worker"
WATCH = "WATCH volumeattachments"
LIST = "GET volumeattachments"
ATTACHMENT = {
    "metadata": {"name": "a", "uid": "a", "resourceVersion": "2"},
    "spec": {"attacher": "driver", "nodeName": "worker", "source": {"persistentVolumeName": "a"}},
}


def failure(status=429, retry_after=None):
    return httpx.Response(status, headers={"Retry-After": retry_after} if retry_after else {})


def stream(*events):
    return httpx.Response(200, content="".join(f"{json.dumps(event)}\n" for event in events))


class Cluster:
    """Fakes the API server and the CSI driver, and runs the sidecar's controller against them.

    The CSINode starts with an `allocatable.count` of 9. The driver reports a limit of 2 and one
    attached volume, vol-a. A refresh therefore sets the count to 1, unless a VolumeAttachment shows
    that vol-a is a CSI volume.
    """

    name = "driver"

    def __init__(self, runner):
        self.runner = runner
        self.times = defaultdict(list)
        self.responses = defaultdict(list)
        """Queued responses or exceptions for the next requests, keyed by "METHOD url"."""
        self.watched_versions = []
        registration = {"name": "driver", "nodeID": "i-1"}
        self.csinode = {
            "metadata": {"name": "worker", "uid": "worker", "resourceVersion": "1"},
            "spec": {
                "driverRegistrations": [registration],
                "drivers": [registration | {"allocatable": {"count": 9}}],
            },
        }
        period = {"nodeAllocatableUpdatePeriodSeconds": 10**9}
        self.lists = {
            "csinodes": [self.csinode],
            "csidrivers": [{"metadata": {"name": "driver"}, "spec": period}],
        }
        settings = SimpleNamespace(
            timeout=15, retry_interval_start=1, retry_interval_max=60, workers=2, proxy_address="p"
        )
        self.controller = Controller(Kubernetes(self), self, settings)
        self.task = runner.get_loop().create_task(self.controller.run())

    @property
    def count(self):
        return self.csinode["spec"]["drivers"][0]["allocatable"]["count"]

    def run(self, seconds):
        self.runner.run(asyncio.sleep(seconds))

    def exhaust(self):
        self.runner.get_loop().call_soon(self.controller.exhausted, "i-1")

    async def node_info(self, node_id):
        return csi_pb2.ControllerGetNodeInfoResponse(
            max_volumes_per_node=2, published_volumes=[{"volume_id": "vol-a"}]
        )

    async def idle_watch(self):
        await asyncio.sleep(60)
        yield b""

    @asynccontextmanager
    async def call_api(self, method, *, url, stream=False, params=None, json=None, **options):
        kind = f"{'WATCH' if stream else method} {url}"
        self.times[kind].append(asyncio.get_running_loop().time())
        if kind == WATCH:
            self.watched_versions.append(params["resourceVersion"])
        if self.responses[kind]:
            response = self.responses[kind].pop(0)
            if isinstance(response, Exception):
                raise response
            yield response
        elif stream:
            yield httpx.Response(200, content=self.idle_watch())
        elif url == "persistentvolumes/a":
            yield httpx.Response(200, json={"spec": {"csi": {"volumeHandle": "vol-a"}}})
        elif url == "csinodes/worker":
            self.csinode["spec"] |= json["spec"] if json else {}
            yield httpx.Response(200, json=self.csinode)
        else:
            page = {"items": self.lists.get(url, []), "metadata": {"resourceVersion": "1"}}
            yield httpx.Response(200, json=page)


@pytest.fixture
def cluster(runner):
    cluster = Cluster(runner)
    yield cluster
    assert cluster.task.cancel()


@pytest.mark.parametrize(
    ("status", "retry_after", "delay"),
    [
        (429, "7", 7),
        (503, "7", 7),
        (429, None, 1),
        (429, "0", 1),
        (429, "-5", 1),
        (429, "soon", 1),
        (429, "9" * 30, 300),
    ],
)
def test_throttled_csinode_patch_is_retried_after_the_requested_delay(
    cluster, status, retry_after, delay
):
    cluster.responses[PATCH] = [failure(status, retry_after)]
    cluster.exhaust()
    cluster.run(1000)
    assert (cluster.times[PATCH], cluster.count) == ([0, delay], 1)


@pytest.mark.parametrize(
    "kind", [PATCH, "GET csinodes/worker", "GET csinodes", "GET csidrivers", LIST, WATCH]
)
@pytest.mark.parametrize(
    "failures",
    [
        [failure(429, "30")],
        [failure(429, "1")] * 25,
        [failure(500)],
        [failure(401)],
        [httpx.ConnectError("refused")],
    ],
)
def test_allocatable_count_is_corrected_despite_transient_api_errors(cluster, kind, failures):
    cluster.responses[kind] = list(failures)
    cluster.exhaust()
    cluster.run(1000)
    assert (cluster.responses[kind], cluster.count) == ([], 1)


def test_retry_after_also_delays_the_next_lookup(cluster):
    cluster.responses[PATCH] = [failure(429, "20")] * 11
    cluster.exhaust()
    cluster.run(1000)
    assert cluster.times[PATCH] == list(range(0, 221, 20))


def test_forbidden_csinode_patch_is_not_retried_until_the_next_refresh(cluster):
    cluster.responses[PATCH] = [failure(403, "1")]
    cluster.exhaust()
    cluster.run(1000)
    assert (cluster.times[PATCH], cluster.count) == ([0], 9)


@pytest.mark.parametrize(
    ("response", "delay"),
    [
        (failure(429, "30"), 30),
        (failure(503, "30"), 30),
        (
            stream(
                {"type": "ERROR", "object": {"code": 429, "details": {"retryAfterSeconds": 30}}}
            ),
            30,
        ),
        (httpx.ConnectError("refused"), 0.5),
    ],
)
def test_failed_watch_resumes_without_a_relist(cluster, response, delay):
    cluster.responses[WATCH] = [response]
    cluster.run(50)
    assert (cluster.times[WATCH], cluster.times[LIST]) == ([0, delay], [0])


@pytest.mark.parametrize(("response", "delay"), [(failure(410), 0.5), (failure(504, "3"), 3)])
def test_watch_with_an_unusable_resource_version_causes_a_relist(cluster, response, delay):
    cluster.responses[WATCH] = [response]
    cluster.run(50)
    assert cluster.times[LIST] == [0, delay]


def test_watches_that_close_immediately_are_rate_limited_and_cause_a_relist(cluster):
    cluster.responses[WATCH] = [stream()] * 100
    cluster.run(20.25)
    assert (cluster.times[WATCH], cluster.times[LIST]) == (list(range(0, 20, 2)), [0])
    cluster.run(1)
    assert cluster.times[LIST] == [0, 20.5]


def test_allocatable_count_is_corrected_even_if_watches_keep_closing(cluster):
    cluster.responses[WATCH] = [stream()] * 100
    cluster.run(3)
    cluster.exhaust()
    cluster.run(2)
    assert cluster.count == 1


@pytest.mark.parametrize("pause", [stream(), failure(429, "10")])
def test_count_includes_an_attachment_that_the_paused_watch_has_not_delivered(cluster, pause):
    cluster.responses[WATCH] = [stream(), pause, stream({"type": "ADDED", "object": ATTACHMENT})]
    cluster.run(3)
    cluster.exhaust()
    cluster.run(50)
    # The count would be 1 if the sidecar had taken vol-a for a non-CSI volume.
    assert cluster.count == 2


def test_watch_event_is_replayed_if_its_handler_fails(cluster):
    cluster.responses[WATCH] = [stream({"type": "ADDED", "object": ATTACHMENT})] * 2
    cluster.responses["GET persistentvolumes/a"] = [httpx.ReadTimeout("slow")]
    cluster.run(50)
    assert cluster.watched_versions == ["1", "1", "2"]


def test_throttled_feature_gate_check_is_not_repeated(cluster):
    other = {"metadata": {"name": "other", "resourceVersion": "1"}, "spec": {}}
    cluster.lists["csinodes"] = [other, other, cluster.csinode]
    cluster.responses["PATCH csinodes/other"] = [failure(429, "30")] * 100
    cluster.exhaust()
    cluster.run(1)
    assert (cluster.times["PATCH csinodes/other"], cluster.count) == ([0], 1)
