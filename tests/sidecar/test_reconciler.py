"""The reconciler, with fakes for the API server, the CSI plugin and the VolumeAttachment watch."""

from collections import defaultdict
from contextlib import asynccontextmanager
from copy import deepcopy

import httpx
import pytest

from csi_spec import csi_pb2
from mockdriver.sidecar.errors import ApiError, LookupFailed, StaleSnapshot
from mockdriver.sidecar.kubernetes import Kubernetes
from mockdriver.sidecar.reconciler import Reconciler

NODE, CSINODE = "nodes/worker", "csinodes/worker"
TOPOLOGY = {"zone": "a", "region": "r"}
REGISTRATION = {"name": "driver", "nodeID": "i-1"}
ENTRY = REGISTRATION | {"topologyKeys": ["region", "zone"], "allocatable": {"count": 8}}
OTHER_ENTRY = {"name": "other", "nodeID": "other-1", "futureField": True}


def merge(target, patch):
    """Apply a JSON merge patch. Like the API server, drop null fields inside lists too."""
    if isinstance(patch, list):
        return [merge({}, item) for item in patch]
    if not isinstance(patch, dict):
        return patch
    merged = (target or {}) | {key: merge((target or {}).get(key), patch[key]) for key in patch}
    return {key: value for key, value in merged.items() if value is not None}


class ApiServer:
    """Replaces ApiSession. It stores a Node and its CSINode, and enforces resourceVersion."""

    def __init__(self):
        metadata = {"name": "worker", "resourceVersion": "1"}
        registrations = [{"name": "other", "nodeID": "other-1"}, REGISTRATION]
        self.objects = {
            NODE: {"metadata": metadata},
            CSINODE: {"metadata": metadata, "spec": {"driverRegistrations": registrations}},
        }
        self.requests = []
        self.patch_errors = defaultdict(list)
        """The HTTP error statuses with which the next PATCH requests fail, by URL."""
        self.after_get = {}
        """A patch that another client applies right after the next GET, by URL."""

    def update(self, url, patch):
        version = str(int(self.objects[url]["metadata"]["resourceVersion"]) + 1)
        patched = merge(self.objects[url], patch)
        self.objects[url] = merge(patched, {"metadata": {"resourceVersion": version}})

    @property
    def labels(self):
        return self.objects[NODE]["metadata"].get("labels")

    @property
    def drivers(self):
        return self.objects[CSINODE]["spec"].get("drivers")

    @property
    def patched(self):
        return [url for method, url in self.requests if method == "PATCH"]

    @asynccontextmanager
    async def call_api(self, method, *, url, json=None, **options):
        self.requests.append((method, url))
        yield self.respond(method, url, json)

    def respond(self, method, url, patch):
        if url not in self.objects:
            return httpx.Response(404)
        if method == "PATCH":
            if self.patch_errors[url]:
                return httpx.Response(self.patch_errors[url].pop(0))
            version = self.objects[url]["metadata"]["resourceVersion"]
            if patch["metadata"]["resourceVersion"] != version:
                return httpx.Response(409)
            self.update(url, patch)
        response = httpx.Response(200, json=self.objects[url])
        if method == "GET" and url in self.after_get:
            self.update(url, self.after_get.pop(url))
        return response


class Plugin:
    name = "driver"

    def __init__(self):
        self.limit, self.topology = 10, TOPOLOGY
        self.published = ["vol-boot", "vol-manual", "vol-csi"]
        self.lookups = []
        self.during_lookup = lambda: None

    async def node_info(self, node_id):
        self.lookups.append(node_id)
        self.during_lookup()
        return csi_pb2.ControllerGetNodeInfoResponse(
            max_volumes_per_node=self.limit,
            accessible_topology={"segments": self.topology},
            published_volumes=[{"volume_id": volume_id} for volume_id in self.published],
        )


class Attachments:
    def __init__(self):
        self.managed = {"worker": {"vol-csi", "vol-still-attaching"}}
        self.error = None

    @asynccontextmanager
    async def recording(self, node):
        managed = set()
        yield managed
        # Fill the set only when the block ends, so that a caller who reads it early sees no
        # volumes.
        managed |= self.managed[node]
        if self.error:
            raise self.error


class Events(list):
    def updated(self, csinode, message):
        self.append(("Normal", csinode["metadata"]["name"], message))

    def failed(self, csinode, message):
        self.append(("Warning", csinode["metadata"]["name"], message))


@pytest.fixture
def server():
    return ApiServer()


@pytest.fixture
def plugin():
    return Plugin()


@pytest.fixture
def attachments():
    return Attachments()


@pytest.fixture
def events():
    return Events()


@pytest.fixture
def reconciler(server, plugin, attachments, events):
    return Reconciler(Kubernetes(server), plugin, attachments, events)


@pytest.fixture
def reconcile(runner, reconciler):
    return lambda refresh=False: runner.run(reconciler.reconcile("worker", refresh=refresh))


@pytest.fixture
def registered(server):
    server.update(CSINODE, {"spec": {"drivers": [ENTRY, OTHER_ENTRY]}})


# ------------------------------------------------------------------------------------ registration


@pytest.mark.parametrize("refresh", [False, True])
def test_registration_labels_the_node_before_updating_the_csinode(
    server, plugin, events, reconcile, refresh
):
    reconcile(refresh)

    assert plugin.lookups == ["i-1"]
    assert server.patched == [NODE, CSINODE]
    assert (server.labels, server.drivers) == (TOPOLOGY, [ENTRY])
    message = "allocatable count is 8 (reported limit: 10, non-CSI attachments: 2)"
    assert events == [("Normal", "worker", message)]


def test_a_recreated_node_does_not_get_the_labels_of_the_old_instance(server, reconcile):
    server.update(NODE, {"metadata": {"uid": "new"}})
    server.update(CSINODE, {"metadata": {"ownerReferences": [{"kind": "Node", "uid": "old"}]}})
    with pytest.raises(LookupFailed, match="belongs to an earlier Node named worker"):
        reconcile()
    assert server.patched == []

    server.update(CSINODE, {"metadata": {"ownerReferences": [{"kind": "Node", "uid": "new"}]}})
    reconcile()
    assert server.labels == TOPOLOGY


def test_registration_preserves_other_labels_and_drivers(server, reconcile):
    server.update(NODE, {"metadata": {"labels": {"zone": "a", "team": "db"}}})
    server.update(CSINODE, {"spec": {"drivers": [OTHER_ENTRY]}})
    reconcile()

    assert server.labels == TOPOLOGY | {"team": "db"}
    assert server.drivers == [OTHER_ENTRY, ENTRY]


@pytest.mark.parametrize(("limit", "count"), [(1, 0), (2, 0), (3, 1), (2**63 - 1, 2**31 - 1)])
def test_allocatable_count_is_clamped_to_a_nonnegative_int32(
    server, plugin, reconcile, limit, count
):
    plugin.limit = limit
    reconcile()
    assert server.drivers == [ENTRY | {"allocatable": {"count": count}}]


@pytest.mark.parametrize("registrations", [None, [{"name": "other", "nodeID": "other-1"}]])
@pytest.mark.parametrize("refresh", [False, True])
def test_node_without_a_registration_is_skipped(server, plugin, reconcile, registrations, refresh):
    server.update(CSINODE, {"spec": {"driverRegistrations": registrations}})
    reconcile(refresh)
    assert (plugin.lookups, server.patched) == ([], [])


def test_deleted_csinode_is_skipped(server, plugin, events, reconcile):
    del server.objects[CSINODE]
    reconcile()
    assert (plugin.lookups, server.patched, events) == ([], [], [])


def test_missing_node_fails_the_registration(server, events, reconcile):
    del server.objects[NODE]
    with pytest.raises(LookupFailed):
        reconcile()
    assert events == [("Warning", "worker", "the Node worker does not exist")]
    assert server.patched == []


def test_driver_error_emits_a_warning_and_writes_nothing(server, plugin, events, reconcile):
    def fail():
        raise LookupFailed("the cloud is down")

    plugin.during_lookup = fail
    with pytest.raises(LookupFailed, match="the cloud is down"):
        reconcile()
    assert (server.patched, events) == ([], [("Warning", "worker", "the cloud is down")])


def test_interrupted_watch_discards_the_result_without_an_event(
    server, attachments, events, reconcile
):
    attachments.error = StaleSnapshot()
    with pytest.raises(StaleSnapshot):
        reconcile()
    assert (server.patched, events) == ([], [])


# ------------------------------------------------------------------------------------------ labels


@pytest.mark.parametrize("topology", [TOPOLOGY, {}])
def test_node_with_all_topology_labels_is_not_patched(server, plugin, reconcile, topology):
    server.update(NODE, {"metadata": {"labels": TOPOLOGY | {"team": "db"}}})
    plugin.topology = topology
    reconcile()

    assert server.patched == [CSINODE]
    assert server.drivers == [ENTRY | {"topologyKeys": sorted(topology)}]


@pytest.mark.parametrize("zone", ["b", ""])
def test_label_collision_fails_and_writes_nothing(server, events, reconcile, zone):
    server.update(NODE, {"metadata": {"labels": {"zone": zone}}})
    with pytest.raises(LookupFailed):
        reconcile()

    message = (
        f"topology collision: the driver reports zone='a', but the Node has the label zone='{zone}'"
    )
    assert (server.patched, events) == ([], [("Warning", "worker", message)])


def test_concurrently_added_label_is_not_overwritten(server, reconcile):
    server.after_get[NODE] = {"metadata": {"labels": {"zone": "b"}}}
    with pytest.raises(LookupFailed, match="topology collision"):
        reconcile()
    assert (server.labels, server.drivers) == ({"zone": "b"}, None)


def test_conflicting_node_patch_is_retried_without_calling_the_driver_again(
    server, plugin, reconcile
):
    server.after_get[NODE] = {"status": {"phase": "Running"}}
    reconcile()

    assert (plugin.lookups, server.patched) == (["i-1"], [NODE, NODE, CSINODE])
    assert (server.labels, server.drivers) == (TOPOLOGY, [ENTRY])


@pytest.mark.parametrize(("status", "attempts"), [(409, 5), (403, 1), (404, 1), (500, 1)])
def test_node_patch_is_retried_only_on_conflict_and_for_at_most_five_attempts(
    server, events, reconcile, status, attempts
):
    server.patch_errors[NODE] = [status] * 10
    with pytest.raises(ApiError) as caught:
        reconcile()

    assert caught.value.status == status
    assert server.patched == [NODE] * attempts
    assert events == [("Warning", "worker", str(caught.value))]


# ------------------------------------------------------------------------------- CSINode conflicts


def test_csinode_changed_during_the_lookup_is_not_overwritten(server, plugin, events, reconcile):
    plugin.during_lookup = lambda: server.update(CSINODE, {"spec": {"drivers": [OTHER_ENTRY]}})
    with pytest.raises(StaleSnapshot, match=r"^the CSINode changed$"):
        reconcile()
    assert (server.drivers, events) == ([OTHER_ENTRY], [])


def test_csinode_deleted_during_the_lookup_discards_the_result(server, plugin, events, reconcile):
    plugin.during_lookup = lambda: server.objects.pop(CSINODE)
    with pytest.raises(StaleSnapshot):
        reconcile()
    assert events == []


@pytest.mark.parametrize("status", [403, 422, 500])
def test_rejected_csinode_patch_emits_a_warning(server, events, reconcile, status):
    server.patch_errors[CSINODE] = [status]
    with pytest.raises(ApiError, match=f"PATCH csinodes/worker: {status}") as caught:
        reconcile()
    assert (server.drivers, events) == (None, [("Warning", "worker", str(caught.value))])


def test_cached_csinode_is_used_only_for_the_first_attempt(server, plugin, reconciler, reconcile):
    reconciler.snapshots["worker"] = deepcopy(server.objects[CSINODE])
    server.update(CSINODE, {"spec": {"driverRegistrations": [REGISTRATION | {"nodeID": "i-2"}]}})

    with pytest.raises(StaleSnapshot):
        reconcile()
    assert ("GET", CSINODE) not in server.requests

    reconcile()
    assert plugin.lookups == ["i-1", "i-2"]
    assert server.drivers == [ENTRY | {"nodeID": "i-2"}]


# --------------------------------------------------------------------------------------- refreshes


def test_registered_node_is_not_looked_up_without_a_refresh(registered, plugin, reconcile):
    reconcile()
    assert plugin.lookups == []


def test_refresh_updates_the_count_but_not_the_topology(
    registered, server, plugin, events, reconcile
):
    plugin.published.append("vol-new")
    plugin.topology = {"rack": "7"}
    reconcile(refresh=True)

    assert server.requests == [("GET", CSINODE), ("PATCH", CSINODE)]
    assert server.drivers == [ENTRY | {"allocatable": {"count": 7}}, OTHER_ENTRY]
    message = "allocatable count is 7 (reported limit: 10, non-CSI attachments: 3)"
    assert events == [("Normal", "worker", message)]


def test_refresh_with_an_unchanged_count_writes_nothing(
    registered, server, plugin, events, reconcile
):
    reconcile(refresh=True)
    assert (plugin.lookups, server.patched, events) == (["i-1"], [], [])


def test_limit_of_zero_removes_the_allocatable_count_with_one_patch(
    registered, server, plugin, events, reconcile
):
    plugin.limit = 0
    reconcile(refresh=True)
    reconcile(refresh=True)

    assert server.drivers == [REGISTRATION | {"topologyKeys": ["region", "zone"]}, OTHER_ENTRY]
    assert (server.patched, events) == ([CSINODE], [("Normal", "worker", "no volume limit")])


def test_volume_published_during_a_refresh_does_not_lower_the_count(
    registered, server, plugin, attachments, reconcile
):
    def publish():
        attachments.managed["worker"].add("vol-new")
        plugin.published.append("vol-new")

    plugin.during_lookup = publish
    reconcile(refresh=True)
    assert (plugin.lookups, server.drivers) == (["i-1"], [ENTRY, OTHER_ENTRY])
