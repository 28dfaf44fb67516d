"""Run etcd, the API server, the controller manager and the scheduler as host processes."""

from __future__ import annotations

import secrets
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from pathlib import Path

import httpx

from cluster import users
from cluster.api import Api, ApiError
from cluster.gateway import Gateway
from cluster.machine import API_ADDRESS
from cluster.objects.kinds import CLUSTER_ROLE, NAMESPACE
from cluster.processes import Process, Processes
from cluster.programs import Programs, gate_flags
from cluster.reserved_port import LOOPBACK, reserved_port
from cluster.waiting import wait_until

CONTROLLER_MANAGER = "kube-controller-manager"

_START_SECONDS = 120

_ETCD_SOCKET, _ETCD_PEER_SOCKET = "etcd:0", "etcd-peers:0"
"""File names in etcd's working directory. etcd 3.4 requires the form HOST:PORT even for these."""


class ControlPlane:
    """Starts the control plane components, and holds their addresses and credentials."""

    api: Api
    """The administrator's client. `start_api_server` sets it."""

    def __init__(
        self, directory: Path, programs: Programs, processes: Processes, port: int
    ) -> None:
        self._directory = directory
        self._programs = programs
        self._processes = processes
        self._port = port
        self._certificates = directory / "certificates"
        self.api_access = users.ApiAccess(
            server=f"https://{LOOPBACK}:{port}",
            ca_file=self._certificates / "apiserver.crt",
            token=secrets.token_hex(16),
        )
        self.key_file = self._certificates / "apiserver.key"
        self.kubeconfig = directory / "admin.kubeconfig"
        self.gateway = Gateway(directory, port)

    def start_etcd(self) -> Process:
        """Start etcd; it listens on Unix sockets only."""
        clients, peers = f"unix://{_ETCD_SOCKET}", f"unix://{_ETCD_PEER_SOCKET}"
        command = self._programs.command(
            "etcd",
            "--name=one",
            f"--data-dir={self._directory}/etcd",
            f"--listen-client-urls={clients}",
            f"--advertise-client-urls={clients}",
            f"--listen-peer-urls={peers}",
            f"--initial-advertise-peer-urls={peers}",
            f"--initial-cluster=one={peers}",
            "--unsafe-no-fsync",  # nothing here has to survive a power cut
            "--log-level=warn",
        )
        return self._processes.start("etcd", ["env", "-C", str(self._directory), *command])

    def start_api_server(self, *, gate: bool) -> None:
        """Start the API server, and return when it is ready."""
        self._certificates.mkdir(exist_ok=True)
        tokens = self._directory / "tokens.csv"
        admin = users.ADMINISTRATOR
        groups = ",".join(admin.groups)
        tokens.write_text(f'{self.api_access.token},{admin.name},{admin.name},"{groups}"\n')
        tokens.chmod(0o600)
        # The API server generates this TLS key before it reads the ServiceAccount signing key,
        # so the same file can serve as both.
        key = self.key_file
        self.api_server = self._start(
            "kube-apiserver",
            *gate_flags(gate),
            f"--etcd-servers=unix://{self._directory}/{_ETCD_SOCKET}",
            f"--bind-address={LOOPBACK}",
            f"--secure-port={self._port}",
            "--permit-port-sharing=true",  # reserved_port() keeps the port bound
            f"--cert-dir={self._certificates}",
            f"--token-auth-file={tokens}",
            "--authorization-mode=Node,RBAC",
            "--enable-admission-plugins=NodeRestriction",
            "--allow-privileged=true",  # node plugins need it to mount
            "--service-account-issuer=https://kubernetes.default.svc",
            f"--service-account-key-file={key}",
            f"--service-account-signing-key-file={key}",
            f"--service-cluster-ip-range={API_ADDRESS}/24",
            f"--egress-selector-config-file={self.gateway.egress_selector}",
            "--kubelet-preferred-address-types=InternalIP",
            # The API server needs these two flags on a host without a default route.
            "--endpoint-reconciler-type=none",
            "--advertise-address=192.0.2.1",
            "--v=2",
        )
        # The certificate file is empty at first, and is complete once the key has been written.
        self._wait(key.exists, "the API server's certificate")
        self.api_access.write_kubeconfig(self.kubeconfig)
        self.api = Api(self.api_access.server, self.api_access.token, self.api_access.ca_file)
        self._wait(lambda: _is_ready(self.api), "a ready API server")

    def start_controllers(self, proxy: str | None = None) -> Process:
        """Start kube-controller-manager, without a listening port. `proxy` is a proxy's URL."""
        access = self.api_access.through(proxy, CONTROLLER_MANAGER) if proxy else self.api_access
        kubeconfig = self._directory / "controllers.kubeconfig"
        return self._start(
            CONTROLLER_MANAGER,
            f"--kubeconfig={access.write_kubeconfig(kubeconfig, users.CONTROLLER_MANAGER)}",
            f"--root-ca-file={self.api_access.ca_file}",
            # The built-in RBAC roles are bound to one ServiceAccount per controller.
            "--use-service-account-credentials=true",
            f"--service-account-private-key-file={self.key_file}",
            f"--flex-volume-plugin-dir={self._directory}/flex",  # It would create one in /usr.
            "--leader-elect=false",
            "--secure-port=0",
            "--v=2",
        )

    def start_scheduler(self) -> Process:
        """Start kube-scheduler, without a listening port."""
        kubeconfig = self._directory / "scheduler.kubeconfig"
        return self._start(
            "kube-scheduler",
            f"--kubeconfig={self.api_access.write_kubeconfig(kubeconfig, users.SCHEDULER)}",
            "--leader-elect=false",
            "--secure-port=0",
            "--v=2",
        )

    def _start(self, name: str, *flags: str) -> Process:
        return self._processes.start(name, self._programs.command(name, *flags))

    def _wait(self, condition: Callable[[], bool], description: str) -> None:
        def poll() -> bool:
            self._processes.require_running()
            return condition()

        wait_until(poll, description, _START_SECONDS)


@contextmanager
def control_plane(
    directory: Path, programs: Programs, processes: Processes
) -> Iterator[ControlPlane]:
    """Yield a ControlPlane whose components the caller must start.

    During the block, the API server's port is reserved, and the gateway proxies traffic between the
    API server and real nodes.
    """
    with reserved_port() as port:
        plane = ControlPlane(directory, programs, processes, port)
        with plane.gateway:
            yield plane


def _is_ready(api: Api) -> bool:
    """Return whether the API server is ready and has created its bootstrap objects."""
    try:
        return (
            api.request("GET", "/readyz").text == "ok"
            and api.find(NAMESPACE, "default") is not None
            and api.find(CLUSTER_ROLE, "system:kube-scheduler") is not None
        )
    except (ApiError, httpx.TransportError):
        return False
