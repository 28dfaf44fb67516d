"""The sidecar's VolumeAttachment watch, against a fake API server.

The fake produces watch failures and event orders that a real one cannot produce on demand.
"""

import asyncio
import json
from contextlib import asynccontextmanager

import httpx
import pytest

from mockdriver.sidecar.attachments import Attachments
from mockdriver.sidecar.errors import LookupFailed, StaleSnapshot
from mockdriver.sidecar.kubernetes import Kubernetes

EXPIRED = {"code": 410, "message": "too old resource version"}


def attachment(volume, attacher="driver"):
    return {
        "metadata": {"name": volume, "uid": volume, "resourceVersion": "2"},
        "spec": {
            "attacher": attacher,
            "nodeName": "node",
            "source": {"persistentVolumeName": volume},
        },
        "status": {"attachError": {"message": "contains a Unicode line break: \x85"}},
    }


class ApiServer:
    """A fake ApiSession. Each list page holds one item, and a PersistentVolume GET takes 1 s."""

    def __init__(self):
        self.listed = []
        self.events = asyncio.Queue()

    def send(self, type, object):
        self.events.put_nowait(json.dumps({"type": type, "object": object}, ensure_ascii=False))

    async def stream(self):
        while True:
            yield (await self.events.get()).encode()
            yield b"\n"

    @asynccontextmanager
    async def call_api(self, method, *, url, params=None, stream=False, **options):
        resource, _, name = url.partition("/")
        if stream:
            yield httpx.Response(200, content=self.stream())
        elif name:
            await asyncio.sleep(1)
            spec = {} if name == "in-tree" else {"csi": {"volumeHandle": f"vol-{name}"}}
            yield httpx.Response(404 if name == "missing" else 200, json={"spec": spec})
        else:
            start = params.get("continue", 0)
            items = self.listed[start : start + 1] if resource == "volumeattachments" else []
            metadata = {"resourceVersion": "1", "continue": start + 1 if items else None}
            yield httpx.Response(200, json={"items": items, "metadata": metadata})


@pytest.fixture
def server():
    return ApiServer()


@pytest.fixture
def attachments(runner, server):
    attachments = Attachments(Kubernetes(server), "driver", sync_timeout=60)
    task = runner.get_loop().create_task(attachments.run())
    yield attachments
    assert task.cancel()


@pytest.fixture
def look_up(runner, server, attachments):
    async def managed_volumes(events):
        async with attachments.recording("node") as managed:
            for event in events:
                server.send(*event)
            await asyncio.sleep(0.5)
        return managed

    return lambda *events: runner.run(managed_volumes(events))


def test_lookup_waits_for_all_pages_and_ignores_other_drivers(server, look_up):
    server.listed = [
        attachment("a"),
        attachment("b", "other"),
        attachment("missing"),
        attachment("c"),
    ]
    assert look_up() == {"vol-a", "vol-c"}


def test_attachment_added_or_deleted_during_a_lookup_counts_as_csi_managed(server, look_up):
    server.listed = [attachment("a")]
    assert look_up(("DELETED", attachment("a")), ("ADDED", attachment("b"))) == {"vol-a", "vol-b"}
    assert look_up() == {"vol-b"}


def test_expired_watch_discards_the_lookup_and_lists_again(server, attachments, look_up):
    server.listed = [attachment("a")]
    look_up()
    attachments.record("node", "vol-ahead-of-the-watch")
    assert look_up() == {"vol-a", "vol-ahead-of-the-watch"}
    server.listed = [attachment("b")]

    with pytest.raises(StaleSnapshot):
        look_up(("ERROR", EXPIRED))

    assert look_up() == {"vol-b"}


def test_in_tree_volume_fails_the_lookup(server, look_up):
    server.listed = [attachment("in-tree")]
    with pytest.raises(LookupFailed, match="migrated in-tree volume"):
        look_up()
