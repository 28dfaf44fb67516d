"""Opens the state file and the volumes directory.

The `Storage` constructor checks them, and `Storage.open` later modifies them. Other startup checks
run in between, so a failed start leaves the stored data unchanged.
"""

from __future__ import annotations

import logging
import os
from contextlib import ExitStack, suppress
from dataclasses import replace
from pathlib import Path

from mockdriver.cloud.store import Store
from mockdriver.endpoint import DEFAULT_ENDPOINT, EndpointError, TcpAddress, parse_address
from mockdriver.scenario.flags import ATTACH_LIMIT_TYPE, limit_notices
from mockdriver.server.config import BIND, OptionError, ServerConfig, option_errors
from mockdriver.state.evidence import keep_evidence_in_directory
from mockdriver.state.ownership.missing_data import describe_missing_data
from mockdriver.state.ownership.owned_volumes import OwnedVolumes
from mockdriver.state.ownership.volume_claim import TEMPORARY, ForeignVolumes, VolumeClaim
from mockdriver.state.persistence import StatePersister
from mockdriver.state.server_state import ServerState
from mockdriver.state.state_file import StateFileError

_log = logging.getLogger("mockdriver")


class Storage:
    """The state file and the volumes directory. The constructor and `open` raise OptionError."""

    def __init__(self, config: ServerConfig, state: ServerState, on_failure: ExitStack) -> None:
        """Load the stored cloud into `state`, and check that the volumes belong to it."""
        self._state, self._evidence_dir = state, config.evidence_dir
        self._persister: StatePersister | None = None
        self._claim: VolumeClaim | None = None
        path, contents = config.state_path, state.driver.contents
        if isinstance(contents, OwnedVolumes):
            on_failure.callback(contents.directory.abandon)
        if path is not None:
            with option_errors("--state", StateFileError):
                self._persister = StatePersister(path, state, reset=config.resets_state)
        resumes = self._persister is not None and not self._persister.is_new
        if resumes:
            _log.info("using %s instead of the cloud of scenario %s", path, state.loaded.name)
            if keys := state.cloud.inspect(
                lambda store: _overridden(state.loaded.start.store, store)
            ):
                _log.warning(
                    "notice: %s overrides %s; --reset-state applies the scenario",
                    path,
                    ", ".join(keys),
                )
            if config.attach_limit is not None:
                _resume_attach_limit(state, config.attach_limit)
        if isinstance(contents, OwnedVolumes):
            self._claim = VolumeClaim(
                contents,
                owner=TEMPORARY if path is None else os.path.realpath(path),
                ids=state.content_ids(),
                resumes=resumes,
                resets=config.resets_state,
                is_default=config.volumes_dir is None,
                has_agents=config.agents_address is not None,
            )
            with option_errors("--volumes-dir", ForeignVolumes):
                self._claim.check()
        # Look now, because restoring a mount creates an empty volume if its data is missing.
        self._warnings = [] if config.resets_state else _missing_data(config, state)

    def open(self, stack: ExitStack) -> None:
        """Apply --reset-state, then write every change to the state file until `stack` closes."""
        if self._persister is not None:
            with option_errors("--state", StateFileError):
                self._persister.open()
            stack.callback(self._persister.close)
        if self._claim is not None:
            with option_errors("--volumes-dir", OSError):
                self._claim.acquire()
        if self._persister is not None:
            self._persister.start(self._evidence_dir)
        elif self._evidence_dir is not None:
            keep_evidence_in_directory(self._state, self._evidence_dir)
        for warning in self._warnings:
            _log.warning("%s", warning)


def _resume_attach_limit(state: ServerState, limit: int) -> None:
    """Add the type that new nodes need, and point out stored limits that differ from `limit`."""
    with state.cloud.core as store:
        if ATTACH_LIMIT_TYPE not in store.instance_types:
            store.instance_types.add(state.loaded.start.store.instance_types[ATTACH_LIMIT_TYPE])
        types = (store.instance_types[ATTACH_LIMIT_TYPE], *map(store.type_of, store.instances))
        if any(any(limit_notices(item, store, limit)) for item in types):
            state.option_notices.append(
                f"the state file keeps other limits than --attach-limit {limit}; change them with "
                "ChangeInstanceType or ChangeInstance, or pass --reset-state"
            )


def _overridden(declared: Store, stored: Store) -> list[str]:
    """Return the parts of a scenario's cloud that a state file has other values for.

    Disks and attachments are not compared, because the CO changes them all the time.
    """
    parts = [] if declared.region == stored.region else ["the cloud's settings"]
    keys = {"zones": "name", "instance_types": "name", "disk_types": "name", "instances": "id"}
    for name, key in keys.items():
        table = getattr(stored, name)
        if any(table.get(getattr(item, key)) != item for item in getattr(declared, name)):
            parts.append(f"cloud.{name}")
    return parts


def _missing_data(config: ServerConfig, state: ServerState) -> list[str]:
    default = None
    with suppress(OptionError, EndpointError):  # A TCP endpoint has no default directory.
        default = volumes_dir(replace(config, volumes_dir=None))
    return describe_missing_data(
        state.agents,
        state.content_ids,
        directory=volumes_dir(config) if config.node_mounts == BIND else None,
        default_directory=default,
        has_agents=config.agents_address is not None,
    )


def volumes_dir(config: ServerConfig) -> Path:
    if config.volumes_dir is not None:
        return config.volumes_dir
    owner = config.state_path or parse_address(config.endpoint or DEFAULT_ENDPOINT)
    if isinstance(owner, TcpAddress):
        raise OptionError("--node-mounts", "with a TCP endpoint, bind requires --volumes-dir")
    return Path(f"{owner}.volumes")


def remove_new_directories(config: ServerConfig, on_failure: ExitStack) -> None:
    """Arrange for a failed start to remove the empty directories that it created."""
    volumes = volumes_dir(config) if config.node_mounts == BIND else None
    options = (config.node_socket_dir, config.registration_dir, volumes)
    for directory in (Path(option) for option in options if option):
        for path in (*reversed(directory.parents), directory):
            if not os.path.lexists(path):
                on_failure.callback(_remove_if_empty, path)


def _remove_if_empty(path: Path) -> None:
    with suppress(OSError):
        path.rmdir()
