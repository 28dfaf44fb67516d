"""The settings of one server process."""

from __future__ import annotations

import re
from collections.abc import Iterator, Mapping
from contextlib import contextmanager
from dataclasses import dataclass, replace
from pathlib import Path

from mockdriver.driver.capabilities import Capability
from mockdriver.endpoint import TcpAddress
from mockdriver.scenario import shipped
from mockdriver.scenario.cloud_model import InstanceTemplate
from mockdriver.scenario.flags import Flags
from mockdriver.scenario.loader import load
from mockdriver.scenario.model import LoadedScenario

BIND, DIRECTORY = "bind", "directory"


@dataclass(frozen=True, kw_only=True)
class ServerConfig:
    """The options of `mockdriver serve`. That command defines their defaults and help texts."""

    scenario: str | None
    endpoint: str | None
    control_endpoint: str | None
    role: str
    node: str | None
    node_socket_dir: Path | None
    node_patterns: tuple[str, ...]
    registration_dir: str | None
    csi_socket: str | None
    node_mounts: str
    volumes_dir: Path | None
    switches: Mapping[Capability, bool]
    driver_name: str | None
    node_info_reply: str | None
    size_unit_bytes: int | None
    log_format: str
    metrics_address: str | None
    dashboard_address: str | None
    dashboard_token: str | None
    health_address: TcpAddress | None
    agents_address: TcpAddress | None
    agent_token_file: Path | None
    agent_service_account: str | None
    agent_tls_cert: Path | None
    agent_tls_key: Path | None
    ready_file: Path | None
    state_path: Path | None
    resets_state: bool
    journal_path: Path | None
    journal_size: int
    restarts: int
    evidence_dir: Path | None
    grace_seconds: float
    until_stdin_closes: bool
    seed: int | None
    attach_limit: int | None = None

    def load_scenario(self) -> LoadedScenario:
        """Load the scenario that the server starts with. Raises ScenarioErrors."""
        capabilities = tuple((str(name), is_on) for name, is_on in self.switches.items())
        flags = Flags(self.attach_limit, capabilities)
        if self.scenario is not None:
            return load(self.scenario, flags)
        if self.attach_limit is not None:
            return load(shipped.EMPTY_NODES, flags)
        template = InstanceTemplate(type="shared-25", boot_disk="{node}-boot")
        return replace(load(shipped.DEFAULT, flags), instance_template=template)

    def joining_nodes(self, loaded: LoadedScenario) -> list[str]:
        """Return the IDs in --nodes that join from the template.

        Patterns, `all` and `a,b` do not, and neither does a single number that may be a count.
        """
        is_count = re.fullmatch("[0-9]{1,3}", " ".join(self.node_patterns))
        if loaded.instance_template is None or is_count:
            return []
        ids = [text for text in self.node_patterns if set(text).isdisjoint("*?[,")]
        return [id for id in ids if id not in loaded.instances and id.lower() != "all"]


class OptionError(ValueError):
    """The value of a command-line option cannot be used."""

    def __init__(self, option: str, message: str) -> None:
        super().__init__(message)
        self.option = option


@contextmanager
def option_errors(option: str, error_type: type[Exception]) -> Iterator[None]:
    """Re-raise exceptions of `error_type` as OptionError."""
    try:
        yield
    except error_type as error:
        raise OptionError(option, str(error)) from None
