"""Finds the volumes that a server's storage options would show empty, although they have data.

This check runs at startup. An agent that lacks a volume's data is noticed when it mounts the volume
(see `AgentRegistry.record_mount`).
"""

from __future__ import annotations

from collections.abc import Callable, Collection
from contextlib import suppress
from pathlib import Path

from mockdriver.message_text import single_quoted
from mockdriver.mounts.ownership import LEGACY, is_foreign, stored_token
from mockdriver.mounts.volume_data import VolumeData, directory_name
from mockdriver.state.ownership.agent_registry import AgentRegistry
from mockdriver.state.ownership.ledger import SERVER


def describe_missing_data(
    registry: AgentRegistry,
    content_ids: Callable[[], Collection[str]],
    *,
    directory: Path | None,
    default_directory: Path | None,
    has_agents: bool,
) -> list[str]:
    """Return a warning for each place that has data which this server will not use.

    `directory` is the server's volumes directory, or None unless it runs in bind mode.
    `default_directory` is the one that it would use without --volumes-dir.
    """
    # A volume that predates tokens has a claim even if it never had data.
    claims = registry.ledger.claims()
    on_server = {id for node, id, token in claims if node == SERVER and token != LEGACY}
    on_agents = {id for id, location in registry.locations().items() if location.latest}
    in_default = _stored_names(default_directory) if default_directory != directory else set()
    if not (on_server or on_agents or in_default):
        return []

    def is_missing(id: str) -> bool:
        if directory is None:
            return not (has_agents and id in on_agents)
        return _is_missing(directory / directory_name(id))

    bind = "--node-mounts bind and " if directory is None else ""
    ids_by_advice: dict[str, list[str]] = {}
    for id in content_ids():
        if directory_name(id) in in_default:
            advice = f"{default_directory} has it; restart with {bind}that --volumes-dir"
        elif id in on_server:
            problem = "this server stores no data" if directory is None else f"{directory} lacks it"
            advice = f"{problem}; restart with {bind}the earlier --volumes-dir"
        elif id in on_agents:
            advice = "agents last mounted it; restart with --agents and without --node-mounts bind"
        else:
            continue
        if is_missing(id):
            ids_by_advice.setdefault(advice, []).append(id)
    return [
        f"{_name(ids)} will be empty, without the earlier data: {advice}"
        for advice, ids in ids_by_advice.items()
    ]


def _is_missing(volume: Path) -> bool:
    """Return whether a volume would be recreated. Foreign data causes an error of its own."""
    with suppress(OSError):  # So does an unreadable directory.
        return stored_token(volume) is None and not is_foreign(volume, None)
    return False


def _stored_names(directory: Path | None) -> set[str]:
    """Return the names of the subdirectories that hold data."""
    if directory is not None:
        with suppress(OSError):
            return {path.name for path in directory.iterdir() if VolumeData(path).kind}
    return set()


def _name(ids: list[str]) -> str:
    first = single_quoted(ids[0])
    return first if len(ids) == 1 else f"{first} and {len(ids) - 1:,} more"
