"""Create a volume in Nomad, run a batch job that writes to it, and delete both."""

from __future__ import annotations

import uuid
from contextlib import ExitStack

import httpx

from cluster.objects.kinds import Json
from cluster.waiting import wait_until

ADDRESS = "http://127.0.0.1:4646"
PLUGIN = "mock"

_PATIENCE_SECONDS = 20.0
_MODE = {"AccessMode": "single-node-writer", "AttachmentMode": "file-system"}


def connect() -> httpx.Client:
    return httpx.Client(base_url=f"{ADDRESS}/v1", trust_env=False, timeout=_PATIENCE_SECONDS)


def _job(name: str) -> Json:
    task = {
        "Name": "main",
        "Driver": "exec",
        "Config": {"command": "/bin/check"},
        "VolumeMounts": [{"Volume": "data", "Destination": "/data"}],
    }
    group = {
        "Name": "main",
        "RestartPolicy": {"Attempts": 0},
        "ReschedulePolicy": {"Attempts": 0},
        "Volumes": {"data": {"Type": "csi", "Source": name, **_MODE}},
        "Tasks": [task],
    }
    return {"ID": name, "Type": "batch", "TaskGroups": [group]}


def main() -> None:
    name = f"w-{uuid.uuid4().hex[:8]}"
    volume = {
        "ID": name,
        "Name": name,
        "Namespace": "default",
        "PluginID": PLUGIN,
        "RequestedCapabilities": [_MODE],
    }
    with connect() as api, ExitStack() as cleanup:

        def retry(method: str, path: str, body: Json | None = None) -> None:
            wait_until(
                lambda: api.request(method, path, json=body).is_success,
                f"{method} {path} succeeds",
                _PATIENCE_SECONDS,
            )

        def final_states() -> set[str]:
            allocations = api.get(f"job/{name}/allocations").json()
            return {item["ClientStatus"] for item in allocations} & {"complete", "failed"}

        retry("PUT", f"volume/csi/{name}/create", {"Volumes": [volume]})
        cleanup.callback(retry, "DELETE", f"volume/csi/{name}/delete")
        retry("PUT", "jobs", {"Job": _job(name)})
        cleanup.callback(retry, "DELETE", f"job/{name}?purge=true")
        if "failed" in wait_until(final_states, "the job has ended", _PATIENCE_SECONDS):
            raise SystemExit("the allocation failed")


if __name__ == "__main__":
    main()
