"""The scenario and options that a driver starts with."""

from __future__ import annotations

import json
from collections.abc import Mapping, Sequence
from pathlib import Path
from typing import Literal, NamedTuple, TypedDict, cast

START_TIMEOUT_SECONDS = 60.0
GRACE_SECONDS = 1.0

NODE_SOCKETS = "nodes"
CONTROL_SOCKET = "control.sock"
"""Names in the folder of the process."""

Scenario = str | Path | Mapping[str, object]
"""The name of a built-in scenario, a path, a YAML string or a dict."""

DEFAULT_SCENARIO = "kep-6011-example"
"""That of `mockdriver serve` too."""


class ScenarioSource(NamedTuple):
    """The name of a built-in scenario, or a text, perhaps that of a file."""

    name: str = ""
    yaml: str = ""
    file: Path | None = None

    def __str__(self) -> str:
        return self.name or (str(self.file) if self.file else "inline")


def scenario_source(scenario: Scenario, folder: Path | None = None) -> ScenarioSource:
    """Return what is meant by `scenario`; paths of files are relative to `folder`.

    A text is a scenario if it has several lines or begins with a bracket, a file if it has a slash
    or ends with .yaml, .yml or .json, else a name. Raises OSError for an unreadable file, and
    TypeError for a value that no scenario can hold.
    """
    if isinstance(scenario, Mapping):
        # JSON is YAML, but for the pairs of \\u that it would make of an emoji.
        return ScenarioSource(yaml=json.dumps(scenario, ensure_ascii=False, default=_plain))
    if isinstance(scenario, str):
        if "\n" in scenario or scenario.lstrip().startswith(("{", "scenario:")):
            return ScenarioSource(yaml=scenario)
        if "/" not in scenario and not scenario.endswith((".yaml", ".yml", ".json")):
            return ScenarioSource(name=scenario)
    if not isinstance(scenario, str | Path):
        raise TypeError(f"invalid scenario {scenario!r}; expected a name, a path, YAML or a dict")
    file = ((folder or Path.cwd()) / scenario).absolute()
    return ScenarioSource(yaml=file.read_text(encoding="utf-8"), file=file)


def _plain(value: object) -> object:
    if isinstance(value, Mapping):
        return dict(value)
    raise TypeError(f"a scenario cannot contain {value!r}; use JSON-compatible values")


class ServeOptions(TypedDict, total=False):
    """The options of `mockdriver serve`, as keyword arguments."""

    capabilities: Mapping[str, bool]
    """Capabilities to enable or disable, for example `{"GET_NODE_INFO": False}`."""
    driver_name: str
    """The CSI plugin name. Defaults to the name in the scenario."""
    node: str
    """The instance that the Node service runs on. Defaults to the scenario's first instance."""
    nodes: str | Sequence[str]
    """The nodes to serve on separate sockets, as IDs or glob patterns such as "*"."""
    node_info_reply: Literal["omit", "full", "misleading"]
    """How NodeGetInfo responds when `controller_get_node_info` is set."""
    node_mounts: Literal["bind", "directory", "none"]
    """How NodePublishVolume creates the target path."""
    own_control_socket: bool
    """Serve the control API on a separate socket instead of the CSI endpoint."""
    seed: int
    """The random seed, for reproducible runs."""
    grace_seconds: float
    """The shutdown grace period for calls in flight. Defaults to 1."""
    serve_options: Sequence[str]
    """Additional command-line arguments for `mockdriver serve`."""
    start_timeout_seconds: float
    """The startup timeout. Defaults to 60."""


_AS_THEY_ARE = ("driver_name", "node", "node_info_reply", "node_mounts", "seed", "grace_seconds")


def known_options(options: Mapping[str, object]) -> ServeOptions:
    """Return the options; raises TypeError that tells the known ones if there are others."""
    known = ServeOptions.__annotations__
    if unknown := sorted(options.keys() - known.keys()):
        raise TypeError(f"unknown option {unknown[0]}; valid options: scenario, {', '.join(known)}")
    return cast(ServeOptions, options)


def arguments(options: ServeOptions, folder: Path) -> list[str]:
    """Return the options as `mockdriver serve` takes them; sockets are made in `folder`."""
    given: Mapping[str, object] = {"grace_seconds": GRACE_SECONDS, **options}
    words = []
    for name in _AS_THEY_ARE:
        if given.get(name) is not None:
            words += [f"--{name.replace('_', '-')}", str(given[name])]
    for capability, is_on in options.get("capabilities", {}).items():
        words += ["--capability", f"{capability}={'on' if is_on else 'off'}"]
    if "nodes" in options:
        nodes = options["nodes"]
        words += ["--node-socket-dir", str(folder / NODE_SOCKETS)]
        for pattern in [nodes] if isinstance(nodes, str) else nodes:
            words += ["--nodes", pattern]
    if options.get("own_control_socket", False):
        words += ["--control-endpoint", str(folder / CONTROL_SOCKET)]
    return [*words, *options.get("serve_options", ())]
