"""Route traffic between real nodes. The host gets no interface, route or firewall rule."""

from __future__ import annotations

import subprocess
from pathlib import Path

from cluster.linux import has_own_network, network_of
from cluster.machine import BRIDGE
from cluster.processes import Processes
from cluster.waiting import wait_until

_POD_NETWORK = "10.244.0.0/16"
_SERVICE_NETWORK = "10.0.0.0/24"
_ROUTER_ADDRESS = "10.244.0.1"


class Router:
    """A network namespace with a veth pair to each node. It owns all Service addresses."""

    def __init__(self, processes: Processes) -> None:
        self.pid = processes.start("router", ["unshare", "--net", "sleep", "infinity"]).pid
        wait_until(lambda: has_own_network(self.pid), "the router has a network namespace")
        _ip(
            self.pid,
            "link set lo up",
            f"address add {_ROUTER_ADDRESS}/32 dev lo",
            f"route add local {_SERVICE_NETWORK} dev lo",
        )
        with network_of(self.pid):
            Path("/proc/sys/net/ipv4/ip_forward").write_text("1", encoding="ascii")

    def add_node(self, address: str, pid: int) -> None:
        """Connect a node to the router, given its IP address and its machine.py process ID."""
        routes = Path(f"/proc/{pid}/net/route")
        wait_until(lambda: BRIDGE in routes.read_text(encoding="ascii"), "the node has an address")
        _ip(self.pid, f"link add {address} type veth peer name uplink netns {pid}")
        self.connect(address)
        via_router = f"via {_ROUTER_ADDRESS} dev uplink onlink src {address}"
        _ip(
            pid,
            # Give the uplink the node's address. Otherwise, the node would send ARP requests from
            # the API server's Service address, which the router considers its own.
            f"address add {address}/32 dev uplink",
            "link set uplink up",
            f"route add {_POD_NETWORK} {via_router}",
            f"route add {_SERVICE_NETWORK} {via_router}",
        )

    def connect(self, address: str) -> None:
        subnet = f"{address.rpartition('.')[0]}.0/24"
        route = f"route add {subnet} via {address} dev {address} onlink"
        _ip(self.pid, f"link set dev {address} up", route)

    def disconnect(self, address: str) -> None:
        """Drop the node's traffic to other nodes and Services. It still reaches the API server."""
        _ip(self.pid, f"link set dev {address} down")


def _ip(pid: int, *commands: str) -> None:
    with network_of(pid):
        subprocess.run(["ip", "-batch", "-"], input="\n".join(commands), text=True, check=True)  # noqa: S607
