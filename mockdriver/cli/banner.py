"""The startup banner, with commands to copy into a second terminal."""

from __future__ import annotations

import json
import os
import shlex
import shutil
import sys
from collections.abc import Iterator, Mapping
from pathlib import Path
from urllib.parse import quote

import mockdriver
from mockdriver.cloud.store import Store
from mockdriver.driver.capabilities import (
    CONTROLLER_SERVICE,
    CREATE_DELETE_VOLUME,
    GET_NODE_INFO,
    NODE_INFO_FROM_CONTROLLER,
    PUBLISH_UNPUBLISH_VOLUME,
    Capabilities,
)
from mockdriver.driver.driver import Role
from mockdriver.endpoint import DEFAULT_ENDPOINT, Address, TcpAddress, endpoint_url
from mockdriver.scenario.shipped import EMPTY_NODES
from mockdriver.server.assembly import RunningServer

FIRST_VOLUME = "pvc-1"
_SANITY_FLAGS = (
    r"--csi.testnodevolumeattachlimit --ginkgo.skip='\b(Controller|Node)GetCapabilities should'"
)


def banner(running: RunningServer) -> str:
    """Return the text that announces a ready server."""
    plan, state = running.plan, running.server.state
    http = [f"{name} on {url}" for name, url in running.urls.items()]
    parts = [f"scenario {state.loaded.name}", str(plan), *http]
    lines = [f"mockdriver {mockdriver.__version__} is ready: {', '.join(parts)}"]
    if plan.endpoint is not None and plan.role is Role.ALL:
        driver = state.driver
        topology = {} if plan.node_id is None else driver.topology_of(plan.node_id)
        spare = state.cloud.inspect(lambda store: _spare_volume(store, plan.node_id))
        lines += _expected_failures(running)
        lines += grpcurl_lines(
            plan.endpoint,
            plan.node_id,
            spare or driver.id_of_volume(FIRST_VOLUME, plan.node_id),
            topology,
            driver.config.capabilities,
            is_spare=spare is not None,
        )
        lines += ctl_lines(plan.control, running.urls.get("dashboard"))
        lines += _sanity_lines(plan.endpoint, running)
    return "\n".join(lines)


def _expected_failures(running: RunningServer) -> Iterator[str]:
    state = running.server.state
    if state.loaded.faults:
        yield "This scenario injects faults, so a command may fail until you repeat it."
    if seconds := state.cloud.settings.stuck_attach_timeout_seconds:
        yield f"In this scenario, a publish to a full node fails only after {seconds:g} seconds."


def _spare_volume(store: Store, node_id: str | None) -> str | None:
    """Return an unattached volume in the node's zone, if the node has no free slot for it."""
    instance = store.instances.get(node_id or "")
    slots = store.type_of(instance).slots if instance else None
    if instance is None or slots is None or store.slot_users(instance) < slots:
        return None
    volumes = (disk.id for disk in store.disks if instance.zone in disk.zones and not disk.boot)
    return next((id for id in volumes if not store.attachments_of.size(id)), None)


def grpcurl_lines(
    endpoint: Address,
    node_id: str | None,
    volume_id: str,
    topology: Mapping[str, str],
    capabilities: Capabilities,
    *,
    is_spare: bool = False,
) -> list[str]:
    """Return grpcurl commands that register a node and publish a volume, if capabilities allow.

    `volume_id` is the ID that FIRST_VOLUME has or will get. `topology` is the node's topology,
    because a volume can only be published in the zone where it was created. With `is_spare`,
    the volume already exists and the node is full.
    """
    if node_id is None:
        return [_grpcurl(endpoint, "Identity/GetPluginInfo", {})]
    capability = {"mount": {}, "access_mode": {"mode": "SINGLE_NODE_WRITER"}}
    create = {
        "name": FIRST_VOLUME,
        "volume_capabilities": [capability],
        "accessibility_requirements": {"requisite": [{"segments": dict(topology)}]},
    }
    publish = {
        "volume_id": volume_id,
        "node_id": node_id,
        "volume_capability": capability,
    }
    registration = [
        "Get the node's ID, volume limit and topology:",
        _grpcurl(endpoint, "Node/NodeGetInfo", {}),
    ]
    if capabilities.all_on(CONTROLLER_SERVICE, GET_NODE_INFO, NODE_INFO_FROM_CONTROLLER):
        registration = [
            (
                "Get the ID from the node, then its limit and topology from the controller "
                "(KEP-6011):"
            ),
            _grpcurl(endpoint, "Node/NodeGetInfo", {"controller_get_node_info": True}),
            _grpcurl(endpoint, "Controller/ControllerGetNodeInfo", {"node_id": node_id}),
        ]
    if not capabilities.all_on(CONTROLLER_SERVICE, CREATE_DELETE_VOLUME, PUBLISH_UNPUBLISH_VOLUME):
        return registration
    if is_spare:
        return [
            *registration,
            "The node has no free slot. Try to publish a volume to it:",
            _grpcurl(endpoint, "Controller/ControllerPublishVolume", publish),
        ]
    return [
        *registration,
        "Create a volume and publish it to the node:",
        _grpcurl(endpoint, "Controller/CreateVolume", create),
        _grpcurl(endpoint, "Controller/ControllerPublishVolume", publish),
    ]


def ctl_lines(control: Address | None, dashboard_url: str | None) -> list[str]:
    lines = []
    if control is not None:
        lines += [
            "Show slot usage, make the next publish fail, and follow the calls:",
            _ctl(control, "instances"),
            _ctl(control, "fail ControllerPublishVolume code=UNAVAILABLE times=1"),
            _ctl(control, "calls --follow"),
        ]
    return lines if dashboard_url is None else [*lines, "Open the dashboard:", f"  {dashboard_url}"]


def _sanity_lines(endpoint: Address, running: RunningServer) -> list[str]:
    plan = running.plan
    target = f"dns:///{endpoint}" if isinstance(endpoint, TcpAddress) else str(endpoint)
    lines = ["csi-sanity needs an empty node, and two of its specs predate KEP-6011."]
    if plan.control is not None and not plan.node_sockets:
        node_id = "i-worker-1" if plan.follow or plan.node_id is None else plan.node_id
        lines += [
            "Replace all state, give the node a limit, and run the other specs:",
            _ctl(plan.control, f"load {EMPTY_NODES}"),
            _ctl(plan.control, "call AddInstanceType sanity slots=3"),
            _ctl(plan.control, f"call ChangeInstance id={shlex.quote(node_id)} type=sanity"),
        ]
    else:
        options = f"--scenario {EMPTY_NODES} --attach-limit 3"
        lines += [f"Start the server with {options}, and run the other specs:"]
    return [*lines, f"  csi-sanity --csi.endpoint {shlex.quote(target)} {_SANITY_FLAGS}"]


def _ctl(control: Address, arguments: str) -> str:
    line, url = f"  {_program()} ctl {arguments}", endpoint_url(control)
    if url == DEFAULT_ENDPOINT:
        return line
    return f"{line} --endpoint {shlex.quote(url.removeprefix('unix://'))}"


def _program() -> str:
    """Return the command that runs this program from the current directory."""
    script = Path(sys.executable).with_name("mockdriver")
    if not script.exists() or shutil.which("mockdriver") == str(script):
        return "mockdriver"
    cwd = Path.cwd()
    return shlex.quote(str(script.relative_to(cwd) if script.is_relative_to(cwd) else script))


def _grpcurl(endpoint: Address, rpc: str, request: object) -> str:
    body = shlex.quote(json.dumps(request))
    if isinstance(endpoint, TcpAddress):
        return f"  grpcurl -plaintext -d {body} {shlex.quote(str(endpoint))} csi.v1.{rpc}"
    # Percent-encode the socket path, because grpcurl parses it as part of a URL.
    socket = shlex.quote(quote(os.fsencode(endpoint)))
    return f"  grpcurl -plaintext -unix -d {body} {socket} csi.v1.{rpc}"
