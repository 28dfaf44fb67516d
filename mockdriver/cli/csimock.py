"""``mockdriver csimock``."""

from __future__ import annotations

import asyncio
import json
import signal
from collections.abc import Callable
from contextlib import closing, suppress
from pathlib import Path
from tempfile import NamedTemporaryFile
from typing import Any

import click

from mockdriver.cli.options import option, verbosity_option
from mockdriver.endpoint import TcpAddress, parse_address, parse_endpoint

# The tests deploy no sidecar that calls ControllerGetNodeInfo. They check fsGroupPolicy, which the
# kubelet ignores for a driver with VOLUME_MOUNT_GROUP.
_ALWAYS_OFF = ("NODE_INFO_FROM_CONTROLLER", "GET_NODE_INFO", "VOLUME_MOUNT_GROUP")
_SWITCHED = {
    "attach": ("PUBLISH_UNPUBLISH_VOLUME", "PUBLISH_READONLY", "LIST_VOLUMES_PUBLISHED_NODES"),
    "topology": ("VOLUME_ACCESSIBILITY_CONSTRAINTS", "SNAPSHOT_ACCESSIBILITY_CONSTRAINTS"),
    # Despite its name, hostpath's --node-expand-required switches all expansion.
    "expand": ("controller.EXPAND_VOLUME", "node.EXPAND_VOLUME", "ONLINE"),
}
_BOOLEAN = {"type": bool, "is_flag": False, "flag_value": True}


def _flag(name: str, *names: str, **settings: Any) -> Callable[[Any], Any]:
    """Declare an option that takes one or two dashes, as in Go."""
    return option(f"--{name}", f"-{name}", *names, prefix="MOCKDRIVER_CSIMOCK_", **settings)


@click.command()
@_flag("endpoint", required=True, help="The CSI socket.")
@_flag("nodeid", required=True, help="The ID of the only node, and the name of its zone.")
@_flag("drivername", default="hostpath.csi.k8s.io", help="The CSI plugin name.")
@_flag("attach-limit", type=click.IntRange(0), default=0, help="The node's slots. 0 is unlimited.")
@_flag("enable-attach", "attach", default=False, help="Require an attach step.", **_BOOLEAN)
@_flag("enable-topology", "topology", default=True, help="Report a topology.", **_BOOLEAN)
@_flag("node-expand-required", "expand", default=True, help="Support expansion.", **_BOOLEAN)
@_flag("proxy-endpoint", help="Only relay the socket to a mock that connects to tcp://:PORT.")
@_flag("statedir", expose_value=False, help="Ignored. The state is in memory.")
@verbosity_option
def csimock(endpoint: str, nodeid: str, proxy_endpoint: str | None, **options: Any) -> None:
    """Stand in for hostpathplugin in Kubernetes' csimock tests."""
    if proxy_endpoint is not None:
        # The tests connect through port forwarding, which reaches the pod's loopback.
        address = parse_address(proxy_endpoint.replace("//:", "//127.0.0.1:"))
        if not isinstance(address, TcpAddress):
            raise click.UsageError(f"--proxy-endpoint {proxy_endpoint!r}: expected tcp://:PORT")
        try:
            asyncio.run(_relay(parse_endpoint(endpoint), address))
        except OSError as error:
            raise click.ClickException(f"cannot relay {endpoint!r}: {error}") from None
        return
    from mockdriver.cli.serve import serve  # noqa: PLC0415 - slow to import, and unused by a relay

    off = [name for switch, names in _SWITCHED.items() if not options[switch] for name in names]
    flags = [f"--capability={name}=off" for name in (*_ALWAYS_OFF, *off)]
    flags += [f"--endpoint={endpoint}", f"--driver-name={options['drivername']}"]
    driver = {"topology_keys": {"zone": "topology.hostpath.csi/node"}}
    cloud = {
        "instance_types": {"node": {"slots": options["attach_limit"] or None}},
        "instances": [{"id": nodeid, "type": "node", "zone": nodeid}],
    }
    with NamedTemporaryFile("w", suffix=".yaml") as file:
        json.dump({"scenario": "csimock", "driver": driver, "cloud": cloud}, file)
        file.flush()
        serve.main([*flags, f"--scenario={file.name}", "--log-format=kubernetes-e2e"])


async def _relay(path: Path, address: TcpAddress) -> None:
    """Until SIGTERM, pair each CSI client with a connection from the mock in the test process."""
    mocks = asyncio.Queue[tuple[asyncio.StreamReader, asyncio.StreamWriter]]()

    async def copy(reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        with closing(writer), suppress(OSError):
            while data := await reader.read(65536):
                writer.write(data)
                await writer.drain()

    async def pair(from_client: asyncio.StreamReader, to_client: asyncio.StreamWriter) -> None:
        from_mock, to_mock = await mocks.get()
        await asyncio.gather(copy(from_client, to_mock), copy(from_mock, to_client))

    stopped = asyncio.Event()
    asyncio.get_running_loop().add_signal_handler(signal.SIGTERM, stopped.set)
    await asyncio.start_server(lambda *mock: mocks.put_nowait(mock), address.host, address.port)
    await asyncio.start_unix_server(pair, path)
    await stopped.wait()
