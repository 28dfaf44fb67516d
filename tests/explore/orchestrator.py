"""A small CO program with planted bugs.

Its first argument is the name of a bug to exhibit, or `correct` for no bug. It uses one volume.
With the second argument `full`, it also tracks the node's limit, lists volumes and restores a
snapshot.
"""

import os
import signal
import sys
import tempfile
import time
import uuid
from concurrent.futures import ThreadPoolExecutor, wait
from contextlib import suppress

import grpc

from csi_spec import csi_pb2, csi_pb2_grpc

Code = grpc.StatusCode
ACCESS = {"mount": {}, "access_mode": {"mode": "SINGLE_NODE_WRITER"}}
NODE = {"node_id": "i-worker-1"}
EXPECTED_LIMIT = 13
"""The 23 volumes that the node can take, less the 10 that this CO did not attach."""
IMPATIENCE_SECONDS = 0.5


class Orchestrator:
    def __init__(self, channel, bug):
        self.channel = channel
        self.bug = bug
        self.undo = []
        self.attached = set()

    def send(self, rpc, **fields):
        stub = csi_pb2_grpc.NodeStub if rpc.startswith("Node") else csi_pb2_grpc.ControllerStub
        request = getattr(csi_pb2, f"{rpc}Request")(**fields)
        timeout = None if self.bug == "no-deadline" else 60
        return getattr(stub(self.channel), rpc)(request, timeout=timeout)

    def call(self, rpc, attempts=4, **fields):
        attempts = {"no-retry": 1, "no-backoff": 100}.get(self.bug, attempts)
        success = {"aborted-is-success": Code.ABORTED, "not-found-is-success": Code.NOT_FOUND}
        for attempt in range(attempts - 1):
            try:
                return self.send(rpc, **fields)
            except grpc.RpcError as error:
                if rpc == "ControllerUnpublishVolume" and error.code() == success.get(self.bug):
                    return None
                is_full = error.code() == Code.RESOURCE_EXHAUSTED
                if is_full and self.bug != "blind-retry" and not self.has_free_slot():
                    raise
            if self.bug != "no-backoff":
                time.sleep(0.005 * 2 ** min(attempt, 8))
        return self.send(rpc, **fields)

    def node_info(self):
        try:
            attempts = 1 if self.bug in ("limit-lost-after-error", "crashes") else 4
            return self.call("ControllerGetNodeInfo", attempts, **NODE)
        except grpc.RpcError:
            if self.bug == "crashes":
                signal.raise_signal(signal.SIGKILL)
            if self.bug == "limit-lost-after-error":
                return csi_pb2.ControllerGetNodeInfoResponse(max_volumes_per_node=1000)
            raise

    def has_free_slot(self):
        info = self.node_info()
        return len(info.published_volumes) < info.max_volumes_per_node

    def limit(self):
        info = self.node_info()
        published = {volume.volume_id for volume in info.published_volumes}
        return info.max_volumes_per_node - len(published - self.attached)

    def create(self, **source):
        fields = {"name": uuid.uuid4().hex, "volume_capabilities": [ACCESS], **source}
        volume = None
        if self.bug == "new-name-on-retry":
            with suppress(grpc.RpcError):
                volume = self.send("CreateVolume", **fields | {"name": uuid.uuid4().hex}).volume
        with ThreadPoolExecutor() as threads:
            if self.bug == "concurrent-calls":
                wait([threads.submit(self.send, "CreateVolume", **fields)], IMPATIENCE_SECONDS)
            attempts = 10**9 if self.bug in ("retries-forever", "concurrent-calls") else 4
            volume = volume or self.call("CreateVolume", attempts, **fields).volume
        if self.bug != "never-deletes":
            self.undo.append(("DeleteVolume", {"volume_id": volume.volume_id}))
        return volume

    def set_up(self, rpc, undo_rpc, volume, fields, **extra):
        fields = {"volume_id": volume.volume_id, **fields}
        if self.bug != "ignores-volume-context":
            extra["volume_context"] = volume.volume_context
        # A call that fails may still have taken effect, so register its cleanup first.
        forgets = (self.bug, rpc) == ("forgets-failed-attach", "ControllerPublishVolume")
        if not forgets:
            self.undo.append((undo_rpc, fields))
        response = self.call(rpc, volume_capability=ACCESS, **fields, **extra)
        if forgets:
            self.undo.append((undo_rpc, fields))
        return response

    def attach(self, volume):
        if self.bug != "lookup-races-attach":
            self.attached.add(volume.volume_id)
        response = self.set_up("ControllerPublishVolume", "ControllerUnpublishVolume", volume, NODE)
        self.attached.add(volume.volume_id)
        return {} if self.bug == "ignores-publish-context" else response.publish_context

    def mount(self, volume, context, directory):
        staging, target = {"staging_target_path": directory}, {"target_path": f"{directory}/t"}
        extra = {"publish_context": context}
        self.set_up("NodeStageVolume", "NodeUnstageVolume", volume, staging, **extra)
        self.set_up("NodePublishVolume", "NodeUnpublishVolume", volume, target, **staging, **extra)

    def volume_ids(self):
        page = self.call("ListVolumes")
        ids = [entry.volume.volume_id for entry in page.entries]
        while page.next_token and self.bug != "ignores-second-page":
            page = self.call("ListVolumes", starting_token=page.next_token)
            ids += [entry.volume.volume_id for entry in page.entries]
        return ids

    def snapshot(self, volume):
        fields = {"name": uuid.uuid4().hex, "source_volume_id": volume.volume_id}
        snapshot = self.call("CreateSnapshot", **fields).snapshot
        self.undo.append(("DeleteSnapshot", {"snapshot_id": snapshot.snapshot_id}))
        while not snapshot.ready_to_use and self.bug != "ignores-unready-snapshot":
            time.sleep(0.01)
            snapshot = self.call("CreateSnapshot", **fields).snapshot
        return {"snapshot": {"snapshot_id": snapshot.snapshot_id}}

    def use_one_volume(self, directory):
        volume = self.create()
        self.mount(volume, self.attach(volume), directory)

    def use_everything(self, directory):
        limits = [self.limit()]
        assert limits[0] > 0 or self.bug == "ignores-limit", "the node is full"
        volume = self.create()
        with ThreadPoolExecutor() as threads:
            attaching = threads.submit(self.attach, volume)
            wait([attaching], IMPATIENCE_SECONDS)
            limits.append(self.limit())
        self.mount(volume, attaching.result(), directory)
        self.volume_ids()
        self.create(volume_content_source=self.snapshot(volume))
        assert limits == [EXPECTED_LIMIT] * 2, limits

    def tear_down(self):
        """Undo each step, and stop at the first one that cannot be undone."""
        for rpc, fields in reversed(self.undo):
            gives_up = (self.bug, rpc) == ("ignores-failed-unstage", "NodeUnstageVolume")
            try:
                self.call(rpc, 2 if gives_up else 4, **fields)
            except grpc.RpcError:
                if not gives_up and self.bug != "continues-teardown":
                    raise


def main(endpoint, bug, workload="basic"):
    with grpc.insecure_channel(endpoint) as channel, tempfile.TemporaryDirectory() as directory:
        orchestrator = Orchestrator(channel, bug)
        use = orchestrator.use_everything if workload == "full" else orchestrator.use_one_volume
        try:
            use(directory)
        finally:
            orchestrator.tear_down()


if __name__ == "__main__":
    main(os.environ["CSI_ENDPOINT"], *sys.argv[1:])
